// What the option historyRate costs. Two servers get the same orders at the same time, so other work on the machine slows
// both alike. MEASURE=1 ava test/bench/history-rate.test.ts; Linux only.
import { mkdirSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import type { ExecutionContext } from 'ava'
import { ORDINARY } from '../../tc-core/history/catalog.ts'
import { threadPoolPacker } from '../../tc-core/history/packer.ts'
import { Segments } from '../../tc-core/history/segments.ts'
import { DEFAULT_HISTORY, HistorySettings } from '../../tc-core/history/settings.ts'
import { Keys } from '../../tc-core/replication/keys.ts'
import { openStorage } from '../../tc-core/storage/open.ts'
import { measurement } from '../support/measuring.ts'
import { declareResource, startClient } from '../support/node-client.ts'
import { describeMachine, sampleProcesses } from './proc.ts'

const PER_SECOND = 500
const WARM_UP = 20 * PER_SECOND
const MEASURED = 60 * PER_SECOND
const TICK_MS = 10
/** After a pause of the machine, the load catches up by at most this many orders at once. */
const MAX_OPEN = 250

async function startShop(t: ExecutionContext, options: readonly string[]) {
  // Only a measurement imports this, because it takes over the signals of the process.
  const { DATA, makeDir, ours } = await import('./servers.ts')
  mkdirSync(DATA, { recursive: true })
  const kv = `sqlite:${makeDir(DATA, 'history')}`
  const server = await ours(DATA, { kv, options }).start()
  t.teardown(() => server.stop())
  const client = await startClient(t, server.port)
  const charge = declareResource(client, 'charge')
  const place = (order: number) =>
    client.api.transaction({ name: 'checkout', labels: { order } }, () =>
      charge.register(JSON.stringify({ actionContext: { order, amount: (order % 9_973) / 100 } }))
    )
  return {
    kv,
    server,
    place,
    cpuSeconds: () => sampleProcesses(server.pids)!.cpuSeconds,
    machine: describeMachine(DATA)
  }
}
type Shop = Awaited<ReturnType<typeof startShop>>

/** Returns the orders a second that were reached. */
async function load(shops: readonly Shop[], first: number, count: number): Promise<number> {
  const start = performance.now()
  const open = new Set<Promise<unknown>>()
  for (let n = 0; n < count; await sleep(TICK_MS)) {
    const due = Math.min(count, ((performance.now() - start) * PER_SECOND) / 1_000)
    for (; n < due && open.size < MAX_OPEN; n++) {
      const placed: Promise<unknown> = Promise.all(shops.map(({ place }) => place(first + n))).then(() =>
        open.delete(placed)
      )
      open.add(placed)
    }
  }
  await Promise.all(open)
  return (count * 1_000) / (performance.now() - start)
}

async function countFound({ server }: Shop): Promise<number> {
  const orders = new Set<string>()
  for (let after: string | null = ''; after !== null;) {
    const query = new URLSearchParams({ search: 'checkout', limit: '1000', ...(after && { after }) })
    const page: any = await (
      await fetch(`http://127.0.0.1:${server.healthPorts[0]}/api/v1/transactions?${query}`)
    ).json()
    for (const { labels } of page.items) orders.add(labels.order)
    after = page.next
  }
  return orders.size
}

/** The average of the segments that the stopped server has left. */
async function segmentOf({ kv }: Shop): Promise<{ orders: number; bytes: number }> {
  const storage = await openStorage(kv)
  const slot = { lane: storage.lane('0'), sleep, onTrouble() {}, abandoned: () => false }
  const segments = new Segments(slot, new Keys('default', 0), threadPoolPacker)
  await segments.find()
  await storage.close()
  const rows = segments.catalog.rows.filter(({ kind }) => kind === ORDINARY)
  const average = (of: 'count' | 'bytes') => rows.reduce((sum, row) => sum + row[of], 0) / rows.length
  return { orders: average('count'), bytes: average('bytes') }
}

measurement('with historyRate at 1,000, all of 500 orders a second are found, for a tenth more CPU time', async (t) => {
  t.timeout(600_000)
  const shops = [await startShop(t, []), await startShop(t, ['--history-rate', '1000'])] as const
  await load(shops, 100_000, WARM_UP)
  const before = shops.map(({ cpuSeconds }) => cpuSeconds())
  const reached = await load(shops, 100_000 + WARM_UP, MEASURED)
  const [usual = 0, raised = 0] = shops.map(({ cpuSeconds }, i) => cpuSeconds() - before[i]!)
  const found = [await countFound(shops[0]), await countFound(shops[1])]
  await shops[1].server.stop()
  const { orders, bytes } = await segmentOf(shops[1])
  const [space] = new HistorySettings({ ...DEFAULT_HISTORY, fragments: 1 }).bytes
  t.log(JSON.stringify(shops[0].machine))
  t.log(`${reached.toFixed(0)} orders a second; of ${WARM_UP + MEASURED}, found ${found.join(' by default, and ')}`)
  t.log(`CPU time: ${usual.toFixed(2)} s by default, and ${raised.toFixed(2)} s`)
  t.log(`${(bytes / orders).toFixed(0)} bytes an order, and ${orders.toFixed(0)} orders a segment`)
  t.log(`the default space lasts ${(((space / bytes) * orders) / PER_SECOND / 3_600).toFixed(1)} hours`)
  t.true(reached > 0.98 * PER_SECOND)
  t.is(found[1], WARM_UP + MEASURED)
  t.true(raised <= 1.1 * usual)
})
