// Ordinary concurrency needs no person: other columns, unique values, parent rows, and writers that respect the locks.
import { atSql } from '../../../../plugin/client/index.ts'
import { runs } from '../../../support/runs.ts'
import { random } from '../../../tc-core/core/random.ts'
import { atTest } from './harness.ts'

const CONFLICT = { code: 'SEATA_LOCK_CONFLICT' }
const PRODUCT = `CREATE TABLE product (id INT PRIMARY KEY, stock INT, price INT, updated_at INT, worth INT GENERATED ALWAYS AS (stock * price) STORED);
  INSERT INTO product (id, stock, price, updated_at) VALUES (1, 10, 1, 0), (2, 10, 1, 0)`
const BLOG = `CREATE TABLE tag (id INT PRIMARY KEY, name VARCHAR(20) UNIQUE, uses INT DEFAULT 0);
  CREATE TABLE article (id INT PRIMARY KEY, tag INT, FOREIGN KEY (tag) REFERENCES tag (id) ON DELETE CASCADE);
  INSERT INTO tag (id, name) VALUES (1, 'tea'), (2, 'ink'); INSERT INTO article VALUES (1, 1), (2, 2), (3, 2);`

atTest(
  'a rollback keeps what others have written to other columns, and to shared ones',
  async (t, { migrate, service, sql }) => {
    await migrate(PRODUCT)
    const attempt = ({ rollBack, pool }: Awaited<ReturnType<typeof service>>) =>
      rollBack(async () => {
        for (const time of [1, 2]) await pool.query(`UPDATE product SET stock = stock - 1, updated_at = ${time}`)
        await sql('UPDATE product SET price = 5, updated_at = 3 WHERE id = 1')
      })
    t.is(await attempt(await service()), 'rolledBack')
    t.deepEqual((await sql('SELECT * FROM product ORDER BY id')).map(Object.values), [
      [1, 10, 5, 3, 50],
      [2, 10, 1, 0, 10]
    ])
    t.is(await attempt(await service({ sharedColumns: [] })), 'needsOperator')
  }
)

atTest(
  'a change that would break the rollback of another transaction waits, and no other does',
  async (t, { migrate, service, dialect }) => {
    await migrate(BLOG + (dialect === 'postgres' ? 'CREATE UNIQUE INDEX ON tag (lower(name)) WHERE uses >= 0' : ''))
    const [first, second] = [await service(), await service({ lockRetries: 1 })]
    for (const [ours, theirs, expected] of [
      ['INSERT INTO tag (id) VALUES (3)', 'INSERT INTO article VALUES (4, 3)', CONFLICT.code],
      ["UPDATE tag SET name = 'pen' WHERE id = 1", "INSERT INTO tag (id, name) VALUES (3, 'TEA')", CONFLICT.code],
      ['DELETE FROM article WHERE id = 1', 'DELETE FROM tag WHERE id = 1', CONFLICT.code],
      ['UPDATE article SET tag = 2 WHERE id = 1', 'DELETE FROM tag WHERE id = 1', CONFLICT.code],
      ['UPDATE tag SET uses = 1', 'INSERT INTO article VALUES (4, 1)', 'rolledBack'],
      ['INSERT INTO article VALUES (5, 1)', 'INSERT INTO article VALUES (4, 1)', 'rolledBack'],
      ['DELETE FROM article WHERE id = 2', 'DELETE FROM article WHERE id = 3', 'rolledBack']
    ]) {
      const result = await first.rollBack(async () => {
        await first.pool.query(ours)
        t.is(
          await second.rollBack(() => second.pool.query(theirs)).catch(({ code }) => code),
          expected,
          `${ours}; ${theirs}`
        )
      })
      t.is(result, 'rolledBack')
    }
    const careless = await service({ lockConstraints: false })
    const result = await first.rollBack(async () => {
      await first.pool.query('INSERT INTO tag (id) VALUES (3)')
      await careless.commit(() => careless.pool.query('INSERT INTO article VALUES (4, 3)'))
    })
    t.is(result, 'needsOperator')
  }
)

atTest('respectLocks refuses a held row, and writes others for good', async (t, database) => {
  await database.migrate(PRODUCT)
  const [holder, { api, pool }] = [await database.service(), await database.service({ lockRetries: 1 })]
  const write = (id: number) =>
    api.respectLocks(() => pool.query(`UPDATE product SET stock = stock + 5 WHERE id = ${id}`))
  const result = await holder.rollBack(async () => {
    await holder.pool.query('UPDATE product SET stock = 0 WHERE id = 1')
    await t.throwsAsync(write(1), CONFLICT)
    await write(2)
  })
  await write(1)
  t.deepEqual(
    [result, await database.sql('SELECT stock FROM product'), await database.undoLogs()],
    ['rolledBack', [{ stock: 15 }, { stock: 15 }], 0]
  )
})

atTest('concurrent transactions on cascades, triggers and a join table all roll back exactly', async (t, database) => {
  const trigger =
    database.dialect === 'mysql'
      ? 'CREATE TRIGGER touch BEFORE UPDATE ON tag FOR EACH ROW SET NEW.uses = OLD.uses + 1'
      : `CREATE FUNCTION touch() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN NEW.uses = OLD.uses + 1; RETURN NEW; END $$;
         CREATE TRIGGER touch BEFORE UPDATE ON tag FOR EACH ROW EXECUTE FUNCTION touch()`
  await database.sql(`${BLOG} CREATE TABLE link (a INT NOT NULL, b INT NOT NULL, tag INT, UNIQUE (a, b),
    FOREIGN KEY (a) REFERENCES article (id) ON DELETE CASCADE, FOREIGN KEY (tag) REFERENCES tag (id) ON DELETE SET NULL);
    INSERT INTO link VALUES (1, 1, 2), (2, 1, 1); ${trigger}`)
  const owner = database.pool(1)
  for (const sql of await atSql(owner, undefined, { adaptTriggers: true })) await owner.query(sql)
  const { rollBack, pool, lines } = await database.service({ lockRetries: 2 })
  const before = await database.dump()
  let written = 0
  const workers = [1, 2, 3, 4].map(async (seed) => {
    const { below, pick } = random(seed)
    const [id, name] = [() => 1 + below(4), () => pick(['tea', 'ink', 'pen'])]
    const statement = () =>
      pick([
        `INSERT INTO tag (id, name) VALUES (${id()}, '${name()}')`,
        `UPDATE tag SET name = '${name()}' WHERE id = ${id()}`,
        `INSERT INTO article VALUES (${id()}, ${id()})`,
        `UPDATE article SET tag = ${id()} WHERE id = ${id()}`,
        `INSERT INTO link VALUES (${id()}, ${id()}, ${id()})`,
        `DELETE FROM ${pick(['tag', 'article'])} WHERE id = ${id()}`
      ])
    for (let i = 0; i < runs(10, 100); i++) {
      const result = await rollBack(async () => {
        for (const sql of [statement(), statement(), statement()])
          await pool.query(sql).then(
            () => written++,
            ({ code }: any) => t.regex(code, /^23|40P01|ER_(DUP|NO_REF|LOCK_DEAD)|LOCK_CONFLICT/)
          )
      })
      t.is(result, 'rolledBack', lines.findLast(({ fields }) => fields?.err)?.fields?.err.message)
    }
  })
  await Promise.all(workers)
  t.true(written > 10)
  t.is(await database.dump(), before)
})
