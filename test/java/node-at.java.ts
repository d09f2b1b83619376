// Automatic rollback in a database that a Node service and a Java service share, on our coordinator and on Java's server.
import { once } from 'node:events'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { mock } from 'node:test'
import test, { type ExecutionContext } from 'ava'
import type { SeataError } from '../../plugin/client/index.ts'
import { findTool } from '../interop/processes.ts'
import { type AtDatabase, atTest, longAtTest } from '../plugin/client/at/harness.ts'
import { eventually, PATIENCE_MS } from '../support/eventually.ts'
import { startClient } from '../support/node-client.ts'
import { IS_LONG } from '../support/runs.ts'
import { buildJavaClient, Dialogue } from './java-client.ts'
import { startGateway, startJavaServers } from './java-servers.ts'

const BROKEN = new Error('broken')
const LINES = `CREATE TABLE line (order_id INT, line_no INT, sku VARCHAR(20), amount INT, PRIMARY KEY (order_id, line_no, sku));
  CREATE TABLE tag (id INT PRIMARY KEY, code INT UNIQUE);
  INSERT INTO line VALUES (7, 1, 'Ab', 0), (7, 2, 'Ab', 0)`
const add = (line: number) =>
  `UPDATE line SET amount = amount + 1 WHERE order_id = 7 AND line_no = ${line} AND sku = 'Ab'`

const folder = mkdtempSync(join(tmpdir(), 'seata-test-'))
let classPath: Promise<string> | undefined
test.after.always(() => rmSync(folder, { recursive: true, force: true }))

/** The two services of a database, which can be stopped and started again. */
class Stage {
  java!: Dialogue
  node!: Awaited<ReturnType<Stage['startNode']>>
  readonly t: ExecutionContext
  readonly database: AtDatabase
  readonly #address: string

  constructor(t: ExecutionContext, database: AtDatabase, address: string) {
    this.t = t
    this.database = database
    this.#address = address
  }

  get isOurs(): boolean {
    return this.#address.endsWith(`:${this.database.port}`)
  }

  async start(): Promise<this> {
    this.node = await this.startNode()
    this.t.is(await this.startJava(), this.node.resourceId)
    return this
  }

  startClient(applicationId: string) {
    return startClient(this.t, undefined, { applicationId, servers: [this.#address], commitTimeout: PATIENCE_MS })
  }

  async startNode() {
    const client = await this.startClient('node')
    const declare = client.resources.declare.bind(client.resources)
    const answers: string[] = []
    let resourceId = ''
    client.resources.declare = (resource) => {
      resourceId = resource.id
      const rollback = resource.rollback.bind(resource)
      resource.rollback = async (branch, ...rest) => {
        const answer = await rollback(branch, ...rest)
        answers.push(`${branch.xid} ${answer}`)
        return answer
      }
      return declare(resource)
    }
    const pool = client.api.at(this.database.pool(2), { sharedWithJava: true, lockTimeout: 300 })
    await client.pools.ready()
    return { ...client, pool, answers, resourceId }
  }

  /** Resolves with its resource id. */
  async startJava(): Promise<string> {
    const { host, pathname, username } = new URL(this.database.url)
    const url = `jdbc:${this.database.dialect === 'mysql' ? 'mysql' : 'postgresql'}://${host}${pathname}?user=${username}`
    const options = ['-XX:TieredStopAtLevel=1', '-cp', await (classPath ??= buildJavaClient(folder))]
    const java = (this.java = new Dialogue(findTool('java'), [...options, 'AtPartner', this.#address, url]))
    this.t.teardown(() => java.child.kill('SIGKILL'))
    return java.ask('resource')
  }

  async killJava(): Promise<void> {
    this.java.child.kill('SIGKILL')
    await once(this.java.child, 'close')
  }

  async inJava(xid: string, sql: string): Promise<void> {
    this.t.is(await this.java.ask(`join ${xid} ${sql}`), 'changed 1', sql)
  }

  /** Resolves with the code of its error. */
  tryInNode(sql: string): Promise<string> {
    const { api, pool } = this.node
    return api.transaction({}, () => pool.query(sql).then(() => 'passed')).catch(({ code }: SeataError) => code)
  }

  async amounts(): Promise<number[]> {
    return (await this.database.sql('SELECT amount FROM line ORDER BY line_no')).map(({ amount }) => amount)
  }

  /** Checks the amounts after phase two, and sets them back. */
  async expect(amounts: number[]): Promise<void> {
    const isEmpty = async () => (await this.database.sql('SELECT xid FROM undo_log WHERE log_status = 0')).length === 0
    await eventually(isEmpty, 'phase two')
    this.t.deepEqual(await this.amounts(), amounts)
    await this.database.sql('UPDATE line SET amount = 0')
  }
}

async function eachSideLaunches(stage: Stage): Promise<void> {
  const { t, java, node } = stage
  async function work(xid: string) {
    await stage.inJava(xid, add(1))
    await node.api.join(xid, () => node.pool.query(add(2)))
    // Java's server 2.0.0 rolls branches back in the order of their registration, so it cannot undo two changes of a row.
    if (!stage.isOurs) return
    await node.api.join(xid, () => node.pool.query(add(1)))
    await stage.inJava(xid, add(2))
  }
  const changes = stage.isOurs ? 2 : 1
  for (const decision of ['rollback', 'commit']) {
    const expected = decision === 'commit' ? [changes, changes] : [0, 0]
    await work(await java.ask('begin'))
    await java.ask(decision)
    await stage.expect(expected)
    const launched = node.api.transaction({}, async ({ xid }) => {
      await work(xid)
      if (decision === 'rollback') throw BROKEN
    })
    await (decision === 'commit' ? launched : t.throwsAsync(launched, { is: BROKEN }))
    await stage.expect(expected)
  }
}

async function bothBlock(stage: Stage): Promise<void> {
  const { t, java, node } = stage
  const javas = await java.ask('begin')
  await stage.inJava(javas, add(1))
  t.is(await stage.tryInNode(add(1)), 'SEATA_LOCK_CONFLICT')
  await node.api.transaction({}, async () => {
    await node.pool.query(add(2))
    t.regex(await java.ask(`join ${javas} ${add(2)}`), /LockWaitTimeout/)
  })
  await java.ask('rollback')
  await stage.expect([0, 1])
}

async function hotRow(stage: Stage): Promise<void> {
  const { t, java, node, database } = stage
  const ends = { commit: 0, rollback: 0 }
  let [turns, committedInJava] = [0, 0]
  async function explicitly() {
    const connection = await (database.dialect === 'mysql' ? node.pool.getConnection() : node.pool.connect())
    try {
      for (const sql of ['BEGIN', add(1), 'COMMIT']) await connection.query(sql)
    } finally {
      connection.release()
    }
  }
  async function inNode(n: number) {
    const work = async () => {
      await (n % 3 ? node.pool.query(add(1)) : explicitly())
      if (n % 2) throw BROKEN
    }
    try {
      await node.api.transaction({ timeout: 600_000 }, work)
      ends.commit++
    } catch (error) {
      if (error === BROKEN) ends.rollback++
      else if ((error as SeataError).code === 'SEATA_LOCK_CONFLICT') await inNode(n)
      else throw error
    }
  }
  async function inJava() {
    while (ends.commit + ends.rollback < 24 || turns < 4) {
      const answer = await java.ask(`join ${await java.ask('begin')} ${add(1)}`)
      t.regex(answer, /^changed 1|Lock(WaitTimeout|Conflict)/)
      const isCommitted = answer === 'changed 1' && turns++ % 2 === 0
      await java.ask(isCommitted ? 'commit' : 'rollback')
      if (isCommitted) committedInJava++
    }
  }
  await Promise.all([inJava(), ...Array.from({ length: 24 }, (_, n) => inNode(n))])
  await stage.expect([12 + committedInJava, 0])
}

/** The lock is free again just after the client has asked for it. */
async function noEmptyBranch({ t, node, database }: Stage): Promise<void> {
  const { api, pool, resources } = node
  const [asking, registering] = [mock.method(resources, 'isLockable'), mock.method(resources, 'register')]
  for (const statements of [['BEGIN', 'INSERT INTO tag VALUES (1, 1)', 'COMMIT'], ['INSERT INTO tag VALUES (2, 2)']]) {
    let conflicts = 0
    asking.mock.mockImplementationOnce(async () => conflicts++ > 0)
    registering.mock.resetCalls()
    await api.transaction({}, async () => {
      const connection = await (database.dialect === 'mysql' ? pool.getConnection() : pool.connect())
      for (const sql of statements) await connection.query(sql)
      connection.release()
    })
    t.deepEqual([conflicts, registering.mock.callCount()], [1, 1], String(statements))
  }
}

async function eachIsDown(stage: Stage): Promise<void> {
  const { t } = stage
  const { transactions } = await stage.startClient('launcher')
  async function rollBackWithout(write: (xid: string) => Promise<unknown>, answers: () => string[], again: RegExp) {
    const xid = await transactions.requests.begin('down', 600_000)
    await write(xid)
    await transactions.requests.rollback(xid).catch(() => {})
    const own = () => answers().filter((line) => line.startsWith(`${xid} `))
    await eventually(() => own().length >= 2, 'two rollbacks at the wrong side')
    for (const answer of own()) t.regex(answer, again)
    t.deepEqual(await stage.amounts(), [1, 0])
  }

  const inJava = (xid: string) => stage.inJava(xid, add(1)).then(() => stage.killJava())
  await rollBackWithout(inJava, () => stage.node.answers, / again$/)
  await stage.startJava()
  await stage.expect([0, 0])

  const { api, pool, close } = stage.node
  const inNode = (xid: string) => api.join(xid, () => pool.query(add(1))).then(close)
  await rollBackWithout(inNode, () => stage.java.lines, /_Retryable$/)
  stage.node = await stage.startNode()
  await stage.expect([0, 0])
}

/** The columns of a table with one row, its primary key, the values, and whether Node must refuse the key. */
type Key = readonly [columns: string, key: string, values: string, isRefused?: true]
const of = (type: string, value: string, isRefused?: true): Key => [`id ${type}`, 'id', value, isRefused]

const KEYS: Record<'both' | AtDatabase['dialect'], Key[]> = {
  both: [
    // The names a and q, and b and r, fall into the same buckets of a HashMap.
    ['a INT, q INT', 'a, q', '1, 2'],
    ['a INT, q INT', 'q, a', '1, 2'],
    ['r INT, q INT, a INT, b INT', 'b, q, r, a', '1, 2, 3, 4'],
    ['OrderId INT, LineNo INT, Sku INT', 'OrderId, LineNo, Sku', '1, 2, 3'],
    ['a INT, q INT, UNIQUE (a, q)', 'q, a', '1, 2'],
    of('SMALLINT', '-7'),
    of('BIGINT', '9223372036854775807'),
    of('DECIMAL(10, 2)', '1.5'),
    of('DECIMAL(30)', '100000000000000000000000'),
    of('DECIMAL(10, 6)', '0.000001'),
    of('DECIMAL(10, 6)', '0'),
    of('DECIMAL(10, 7)', '0.0000001', true),
    of('DECIMAL(20, 10)', '0', true),
    of('VARCHAR(20)', "' Grüße_茶:x '"),
    of('DATE', "'2024-01-02'", true),
    of('TIMESTAMP', "'2024-01-02 03:04:00'", true)
  ],
  postgres: [
    of('UUID', "'A0EEBC99-9C0B-4EF8-BB6D-6BB9BD380A11'"),
    of('TEXT', `'a "b" (c)'`),
    of('NUMERIC', '0.00000012', true),
    of('CHAR(5)', "'ab'", true)
  ],
  mysql: [
    of('TINYINT', '-1'),
    of('VARCHAR(20)', "'\\\\x41'", true),
    of('TINYINT(1)', '1', true),
    of('BIGINT UNSIGNED', '9223372036854775807'),
    of('INT(5) ZEROFILL', '42'),
    of('DECIMAL(6, 2) ZEROFILL', '1.5'),
    of('CHAR(5)', "'ab '"),
    of('VARCHAR(5) CHARSET latin1', "'é'"),
    of('VARBINARY(5)', "'ab'", true)
  ]
}

async function keysMeet(t: ExecutionContext, database: AtDatabase): Promise<void> {
  const keys = [...KEYS.both, ...KEYS[database.dialect]]
  const nameOf = (i: number) => (database.dialect === 'mysql' ? `Keyed${i}` : i === 0 ? 'other.keyed' : `Keyed${i}`)
  const tables = keys.map(
    ([columns, key, values], i) =>
      `CREATE TABLE ${nameOf(i)} (amount INT, ${columns}, PRIMARY KEY (${key})); INSERT INTO ${nameOf(i)} VALUES (0, ${values})`
  )
  const first = database.dialect === 'postgres' ? 'CREATE SCHEMA other' : 'ALTER DATABASE DEFAULT CHARACTER SET utf8mb4'
  await database.migrate([first, ...tables].join(';'))
  await database.migrate('', [nameOf(0)])
  const stage = await new Stage(t, database, `127.0.0.1:${database.port}`).start()
  const xid = await stage.java.ask('begin')
  const wrong: string[] = []
  for (const [i, key] of keys.entries()) {
    const sql = `UPDATE ${nameOf(i)} SET amount = amount + 1`
    await stage.inJava(xid, sql)
    const code = await stage.tryInNode(sql)
    if (code !== (key[3] ? 'SEATA_CANNOT_UNDO' : 'SEATA_LOCK_CONFLICT')) wrong.push(`${key.join(' | ')}: ${code}`)
  }
  t.deepEqual(wrong, [])
}

const ALL = [eachSideLaunches, bothBlock, hotRow, eachIsDown]

function shares(checks: typeof ALL, addressOf: (t: ExecutionContext, database: AtDatabase) => Promise<string>) {
  return async (t: ExecutionContext, database: AtDatabase) => {
    const [address] = await Promise.all([addressOf(t, database), database.migrate(LINES)])
    const stage = await new Stage(t, database, address).start()
    for (const check of checks) await check(stage)
  }
}

const ours = async (_: unknown, { port }: AtDatabase) => `127.0.0.1:${port}`
const javas = (t: ExecutionContext) => startJavaServers(t, 'file').then(({ host, port }) => `${host}:${port}`)
const gateway = async (t: ExecutionContext) =>
  `127.0.0.1:${await startGateway(t, (await startJavaServers(t, 'file')).url)}`

longAtTest('Node locks each kind of key as Java does, or refuses it', keysMeet)
if (IS_LONG) atTest('Node and Java share a database on our coordinator', shares(ALL, ours))
else atTest('Node and Java share a database on our coordinator', shares(ALL.slice(0, 2), ours), 'mysql')
longAtTest("Node and Java share a database on Java's server", shares([noEmptyBranch, ...ALL], javas))
longAtTest("Node and Java share a database on Java's server behind a gateway", shares([noEmptyBranch, ...ALL], gateway))
