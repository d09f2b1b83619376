// The SQL of the console's repair guide, run on the real databases for a branch of the Node client.
import { eventually } from '../../../support/eventually.ts'
import { load } from '../../../ui/web.ts'
import { atTest } from './harness.ts'

atTest('the repair guide shows the undo log and the rows, and its choices end the transaction', async (t, database) => {
  const [order, odd] = database.dialect === 'mysql' ? ['`Order`', '`a "b".c`'] : ['"Order"', '"a ""b"".c"']
  await database.migrate(
    `CREATE TABLE ${order} (id INT PRIMARY KEY, ${odd} VARCHAR(20)); INSERT INTO ${order} VALUES (1, 'null'), (2, 'é')`
  )
  const service = await database.service({ resourceId: 'any text' })
  const { commandsFor, dirtyBranches } = await load('model/repair.js')
  const notes = async () =>
    (await database.sql(`SELECT ${odd} AS note FROM ${order} ORDER BY id`)).map(({ note }) => note)

  for (const later of ['goes', 'stays']) {
    let path = ''
    await service.rollBack(async (xid) => {
      path = `/api/v1/transactions/${encodeURIComponent(xid)}`
      await service.onConnection(async (connection) => {
        const statements = [`UPDATE ${order} SET ${odd} = NULL WHERE id = 1`, `DELETE FROM ${order} WHERE id = 2`]
        for (const sql of ['BEGIN', ...statements, 'COMMIT']) await connection.query(sql)
      })
      await database.sql(`UPDATE ${order} SET ${odd} = 'later'`)
    })
    const transaction = (await database.app.inject(path)).json()
    const { images, undoLog, current, forget } = commandsFor(transaction.xid, dirtyBranches(transaction)[0])
    const lines = await database.sql(images)
    t.deepEqual(
      lines.map((line) => [Number(line.change), line.column, line.beforeImage, line.afterImage]),
      [
        [1, 'a "b".c', 'null', null],
        [1, 'id', '1', '1'],
        [2, 'a "b".c', 'é', null],
        [2, 'id', '2', null]
      ]
    )
    t.deepEqual(await database.sql(current), await database.sql(`SELECT * FROM ${lines[0].table}`))
    t.regex(String(Object.values((await database.sql(undoLog))[0])), /"changes".*é/)

    await database.sql(later === 'goes' ? `UPDATE ${order} SET ${odd} = NULL` : forget)
    const payload = { action: 'retry', reason: 'the row is corrected' }
    const answer = await database.app.inject({ method: 'POST', url: `${path}/act`, payload })
    t.is(answer.statusCode, 200, answer.body)
    await eventually(
      async () => (await service.transactions.requests.status(transaction.xid)).outcome === 'unknown',
      'the end'
    )
    t.deepEqual(await notes(), later === 'goes' ? ['null', 'é'] : ['later'])
  }
})
