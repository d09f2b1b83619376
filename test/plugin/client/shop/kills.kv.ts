// Services, peers and databases are killed at generated moments of concurrent sagas. Afterwards each effect must be
// kept or compensated, as the answer to its order said. SEED chooses other moments.
import { type ChildProcess, fork } from 'node:child_process'
import { once } from 'node:events'
import { join } from 'node:path'
import type { ExecutionContext } from 'ava'
import mysql from 'mysql2/promise'
import pg from 'pg'
import { migrate } from '../../../../plugin/client/index.ts'
import { Peers } from '../../../e2e/peers.ts'
import { eventually } from '../../../support/eventually.ts'
import { longUnless } from '../../../support/long-test.ts'
import { freePort } from '../../../support/ports.ts'
import { runs } from '../../../support/runs.ts'
import { type Product, runSql, SqlServer } from '../../../support/sql-server.ts'
import { random } from '../../../tc-core/core/random.ts'
import { checkout, LAST } from '../../../upgrade/released.ts'
import { KINDS, type Part, type Settings } from './mortal-service.ts'

const ROOT = join(import.meta.dirname, '../../../..')
const SEED = Number(process.env.SEED ?? 1)
const VICTIMS = ['shop', 'stock', 'shop', 'database', 'shop', 'peer'] as const
const AT_ONCE = 8
/** Enough writes to sockets for more than one wave of orders. */
const LATEST_WRITE = { shop: 200, stock: 30 }
/** A crashed launcher's orders end at this timeout. Nothing else depends on it. */
const TIMEOUT_MS = 10_000

interface Order {
  readonly parts: Part[]
  outcome: string
}

/** Answers a question of a replica. */
type Listener = (question: any) => unknown

class Replica {
  readonly child: ChildProcess
  readonly ready: Promise<unknown>
  readonly exit: Promise<unknown>
  readonly #results = new Map<number, PromiseWithResolvers<string>>()

  constructor(t: ExecutionContext, settings: Settings, listener: Listener) {
    const file = join(import.meta.dirname, 'mortal-service.ts')
    this.child = fork(file, [JSON.stringify(settings)], { execArgv: [], stdio: ['ignore', 'ignore', 'ignore', 'ipc'] })
    t.teardown(() => this.child.kill('SIGKILL'))
    this.exit = new Promise((resolve) => this.child.on('exit', resolve))
    this.ready = Promise.race([
      once(this.child, 'message'),
      this.exit.then(() => Promise.reject(new Error('it ended')))
    ])
    this.ready.catch(() => {})
    this.child.on('message', async ({ number, ...message }: any) => {
      if (message.type === 'result') this.#results.get(number)!.resolve(message.outcome)
      else if (number === undefined) listener(message)
      else this.send({ type: 'answer', number, error: await listener(message) })
    })
  }

  send(message: object): void {
    this.child.send(message, () => {})
  }

  /** Resolves with the outcome. */
  run(work: object): Promise<string> {
    const number = this.#results.size
    this.send({ ...work, number })
    const { promise } = this.#results.getOrInsert(number, Promise.withResolvers())
    return Promise.race([promise, this.exit.then(() => 'unknown')])
  }
}

async function trial(t: ExecutionContext, product: Product, hasOldReplicas: boolean): Promise<void> {
  const { below, next, pick } = random(SEED)
  const [server, store] = await Promise.all([SqlServer.start(t, product), SqlServer.start(t, 'PostgreSQL')])
  const url = await server.createDatabase()
  const pool = product === 'PostgreSQL' ? new pg.Pool({ connectionString: url }) : mysql.createPool(url)
  await migrate(pool, { mode: 'tcc' })
  await pool.end()
  await runSql(url, 'CREATE TABLE notes (id VARCHAR(20), state VARCHAR(20))')
  const peers = new Peers(t, await store.createDatabase(), '--peers')
  const ports = [await freePort(), await freePort()]
  await Promise.all(ports.map((port) => peers.start('--port', String(port))))

  // A refund that overtakes its charge does nothing.
  const [charged, mailed] = [new Set<string>(), new Set<string>()]
  let onMoment = () => {}
  async function listener({ type, id, xid, part }: any): Promise<string | undefined> {
    if (type === 'charge') charged.add(id)
    if (type === 'refund') charged.delete(id)
    if (type === 'mail') mailed.add(id)
    if (type === 'moment') onMoment()
    if (type === 'call' && (await replicas.stock.run({ type: 'join', xid, part })) !== 'committed') return 'it failed'
  }
  const servers = ports.map((port) => `127.0.0.1:${port}`)
  const start = (applicationId: string, folder = ROOT) =>
    new Replica(t, { applicationId, url, servers, checkout: folder }, listener)
  const replicas = { shop: start('shop'), stock: start('stock') }
  const others = ['shop', 'stock'].map((name) => start(name, hasOldReplicas ? checkout(LAST) : ROOT))
  await Promise.all([...Object.values(replicas), ...others].map(({ ready }) => ready))

  const orders: Order[] = []
  async function place(timeout: number, mayFail = true): Promise<Order> {
    const number = orders.length
    const parts = Array.from({ length: 2 + below(3) }, (_, i) => {
      const kind = pick(KINDS)
      return {
        id: `${number}-${i}`,
        kind,
        isCalled: next() < 0.2,
        fails: mayFail && kind !== 'message' && next() < 0.1
      }
    })
    const order = { parts, outcome: 'unknown' }
    orders.push(order)
    order.outcome = await replicas.shop.run({ type: 'order', parts, timeout })
    return order
  }

  async function killAndRestart(victim: (typeof VICTIMS)[number], moment: Promise<void>): Promise<void> {
    if (victim === 'shop' || victim === 'stock') {
      await replicas[victim].exit
      await (replicas[victim] = start(victim)).ready
      return
    }
    const leader = victim === 'peer' && (await peers.leader())
    await moment
    if (!leader) return server.kill().then(() => server.start())
    await peers.end('SIGKILL', leader)
    await peers.start('--port', String(leader.port))
  }

  const waves: Promise<unknown>[] = []
  for (let round = 0; round < runs(1, 3) * VICTIMS.length; round++) {
    const victim = VICTIMS[round % VICTIMS.length]!
    const counting = victim === 'stock' ? victim : 'shop'
    const moment = Promise.withResolvers<void>()
    onMoment = moment.resolve
    let isReached = false
    void Promise.race([moment.promise, replicas[counting].exit]).then(() => (isReached = true))
    const restarted = killAndRestart(victim, moment.promise)
    replicas[counting].send({ type: 'fuse', writes: below(LATEST_WRITE[counting]), isOwn: victim === counting })
    while (!isReached) {
      waves.push(Promise.all(Array.from({ length: AT_ONCE }, () => place(TIMEOUT_MS))))
      await Promise.race([waves.at(-1), restarted])
    }
    await restarted
  }
  await Promise.all(waves)
  await peers.settled()
  const last = await Promise.all(Array.from({ length: AT_ONCE }, () => place(600_000, false)))
  t.deepEqual(new Set(last.map(({ outcome }) => outcome)), new Set(['committed']))
  await peers.empty()
  const outbox = product === 'PostgreSQL' ? 'seata.outbox' : 'seata_outbox'
  await eventually(async () => (await runSql(url, `SELECT id FROM ${outbox} WHERE expires IS NULL`)).length === 0)

  const notes = Map.groupBy(await runSql(url, 'SELECT id, state FROM notes ORDER BY state'), ({ id }) => id)
  function stateOf({ id, kind }: Part): string {
    const states = notes.get(id)?.map(({ state }) => state) ?? []
    const found = [...states, ...(charged.has(id) ? ['charged'] : []), ...(mailed.has(id) ? ['mailed'] : [])].join(' ')
    const kept = {
      local: 'done',
      external: 'charged',
      mixed: 'done charged',
      action: 'confirmed done',
      message: 'mailed'
    }
    return found === kept[kind] ? 'committed' : found === '' || found === 'done undone' ? 'rolledBack' : found
  }
  for (const order of orders) {
    const states = order.parts.map(stateOf)
    const outcome = order.outcome !== 'unknown' ? order.outcome : states[0] === 'committed' ? 'committed' : 'rolledBack'
    t.deepEqual(new Set(states), new Set([outcome]), `seed ${SEED}: ${JSON.stringify(order)}`)
  }
  const counts = Object.entries(Object.groupBy(orders, ({ outcome }) => outcome))
  t.log(counts.map(([outcome, some]) => `${some!.length} ${outcome}`).join(', '))
}

for (const product of ['PostgreSQL', process.env.MYSQLD ? 'MySQL' : 'MariaDB'] as const)
  for (const hasOldReplicas of [false, true])
    longUnless(product === 'PostgreSQL' && !hasOldReplicas)(
      `${product}: each effect follows its order's answer through kills${hasOldReplicas ? ', beside replicas of the last release' : ''}`,
      (t) => trial(t, product, hasOldReplicas)
    )
