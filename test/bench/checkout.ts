// Compares the checkout without transactions, with XA and with AT. test/bench/results/README.md has the method.
import { readFileSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import { ITEMS, startCheckout } from '../plugin/client/shop/checkout.ts'
import { SqlServer } from '../support/sql-server.ts'

const BUYERS = 8
const PAYMENT_MS = 20
const RUN_MS = 10_000
const MODERATE_RATE = 20

type Order = (item: number) => Promise<number>

async function rush(order: Order, items: number): Promise<string> {
  const [start, times] = [performance.now(), [] as number[]]
  let count = 0
  async function buy(): Promise<void> {
    for (let now = start; now < start + RUN_MS; now = performance.now())
      if ((await order(count++ % items)) === 200) times.push(performance.now() - now)
  }
  await Promise.all(Array.from({ length: BUYERS }, buy))
  const p99 = times.sort((a, b) => a - b)[Math.floor(times.length * 0.99)]!
  return `${Math.round((1000 * times.length) / (performance.now() - start))}/s, p99 ${Math.round(p99)} ms, ${count - times.length} failed`
}

/** Of a process and all its children, in ms. */
function cpuOf(pid: number | string): number {
  const ticks = readFileSync(`/proc/${pid}/stat`, 'utf8').split(') ')[1]!.split(' ').slice(11, 15)
  const children = readFileSync(`/proc/${pid}/task/${pid}/children`, 'utf8').match(/\d+/g) ?? []
  return [...ticks.map((one) => 10 * Number(one)), ...children.map(cpuOf)].reduce((sum, ms) => sum + ms)
}

async function steady(order: Order, server: SqlServer): Promise<object> {
  async function totals(): Promise<number[]> {
    const [{ user, system }, database] = [process.cpuUsage(), cpuOf(server.pid)]
    const [{ bytes }] = await server.sql("SELECT pg_current_wal_insert_lsn() - '0/0' AS bytes")
    return [(user + system) / 1000, database, bytes / 1000]
  }
  const [before, length] = [await totals(), (MODERATE_RATE * RUN_MS) / 1000]
  await Promise.all(Array.from({ length }, (_, i) => sleep((1000 * i) / MODERATE_RATE, i).then(order)))
  const [appMs, databaseMs, logKb] = (await totals()).map((total, i) => ((total - before[i]!) / length).toFixed(1))
  return { appMs, databaseMs, logKb }
}

const table: Record<string, object> = {}
for (const mode of ['none', 'xa', 'at'] as const) {
  const server = await SqlServer.launch('PostgreSQL', { settings: ['--max-prepared-transactions=100'] })
  const teardowns: (() => unknown)[] = [server.stop]
  try {
    const order = await startCheckout({ teardown: (then) => teardowns.unshift(then) }, server, {
      mode,
      pay: () => sleep(PAYMENT_MS)
    })
    await rush(order, ITEMS)
    table[mode] = { spread: await rush(order, ITEMS), hot: await rush(order, 1), ...(await steady(order, server)) }
  } finally {
    for (const then of teardowns) await then()
  }
}
console.table(table)
