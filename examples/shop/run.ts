// Starts the shop, and places an order that commits and one that is rolled back. Ctrl-C stops all of it.
import { setTimeout as sleep } from 'node:timers/promises'
import { Shop } from './shop.ts'

const PATIENCE_MS = 60_000
/** One span from each process that sends any, at the end of its part. */
const LAST_SPANS = [/^gateway /, /^orders seata.*(commit|rollback)/i, /^fastify-seata seata\.transaction$/]

const shop = new Shop()
let isStopping = false

async function stop(code: number): Promise<void> {
  if (isStopping) return
  isStopping = true
  await shop.stop()
  process.exit(code)
}

async function until(what: string, condition: () => boolean | Promise<boolean>): Promise<void> {
  for (const end = performance.now() + PATIENCE_MS; !(await condition()); await sleep(100)) {
    if (performance.now() > end) throw new Error(`${what} took too long`)
  }
}

async function showBooks(): Promise<void> {
  const { stock, accounts, shipments } = await shop.books()
  console.log(`  stock ${stock[0]!.available}, balance ${accounts[0]!.balance}, shipments ${shipments.length}`)
}

async function place(order: string, quantity: number): Promise<void> {
  const { status, message, xid } = await shop.order({ order, customer: 1, item: 1, quantity, address: 'Main Street 1' })
  if (!xid) throw new Error(`the order failed with ${status}: ${message}`)
  console.log(`order of ${quantity} in transaction ${xid}: ${status} ${message}`)
  await until('phase two', () => shop.isSettled())
  await showBooks()
  const spans = () => shop.collector.tracesOf(xid).flat()
  await until('the trace', () =>
    LAST_SPANS.every((last) => spans().some(({ service, name }) => last.test(`${service} ${name}`)))
  )
  for (const trace of shop.collector.tracesOf(xid)) {
    const services = [...new Set(trace.map(({ service }) => service))].sort()
    console.log(`  trace ${trace[0]!.traceId}: ${trace.length} spans of ${services.join(', ')}`)
  }
}

for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.on(signal, () => void stop(0))
try {
  console.log(`starting; data and logs are in ${shop.folder}`)
  await shop.start()
  await showBooks()
  await place('first', 3)
  await place('second', 11)
  console.log(`orders: POST ${shop.url('gateway')}/orders`)
  console.log(`web console: ${shop.url('console')}/ui/`)
  console.log('ready; Ctrl-C stops all')
} catch (error) {
  if (!isStopping) console.error((error as Error).message)
  await stop(1)
}
