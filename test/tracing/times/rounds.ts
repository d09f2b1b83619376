// Rounds of generated orders, each with a fault at a generated moment. After each, all times are judged.
import type { ExecutionContext } from 'ava'
import type { TransactionPage } from '../../../gateway/operations/operations.ts'
import { eventually, realSleep } from '../../support/eventually.ts'
import { type Random, random } from '../../tc-core/core/random.ts'
import { judge, RETRY_MS } from './judge.ts'
import { MODES, type Order, Orders, type Period, type Plan } from './orders.ts'

export const ARGS = ['--log-level', 'warn', '--retry-period', `${RETRY_MS}`]
/** Services and outages take about so long, which is far more than the judge forgives on an idle machine (ms). */
const LONG_MS = 700

export interface Coordinator {
  /** Of the processes that run. */
  ports(): readonly number[]
  url(): string
  /** Finds the leader, and returns a function that ends it. That resolves when a process can serve again. */
  aim(): Promise<(signal: NodeJS.Signals, ms: number) => Promise<void>>
  /** Brings back what is missing. */
  mend(): Promise<void>
}

function planOf(r: Random, n: number, isSlow: boolean, until?: Promise<unknown>): Plan {
  const mode = MODES[n % MODES.length]!
  const work = [r.below(20), r.below(20)]
  if (isSlow) work[r.below(2)] = LONG_MS + r.below(2 * LONG_MS)
  // Only the compensation of a saga has a phase two.
  const isRollback = until && mode.startsWith('SAGA') ? true : r.below(3) === 0
  return { mode, isRollback, reports: r.below(2) === 0, work, hold: until && { until, fails: r.below(2) === 0 } }
}

export async function runRounds(
  t: ExecutionContext,
  seed: number,
  coordinator: Coordinator,
  signals: readonly NodeJS.Signals[]
): Promise<void> {
  const r = random(seed)
  const orders = new Orders(t)
  const truth = { orders: orders.all, outages: [] as Period[], seenEnded: new Map<string, number>() }
  const connect = () => orders.connect(() => r.pick(coordinator.ports()))
  const ends = () =>
    eventually(async () => {
      const known = [...orders.all.keys()]
      const answer = await fetch(`${coordinator.url()}/api/v1/transactions`)
      const { items, unavailable } = (await answer.json()) as Partial<TransactionPage>
      const live = new Set(items?.map(({ xid }) => xid))
      if (unavailable?.length !== 0) return false
      for (const xid of known) if (!live.has(xid) && !truth.seenEnded.has(xid)) truth.seenEnded.set(xid, Date.now())
      return live.size === 0
    }, 'the end of all orders')
  const termsNow = async () => {
    const metrics = await (await fetch(`${coordinator.url()}/metrics`)).text()
    return metrics.match(/^seata_fragment_term.*/gm)!.join()
  }
  /** A very busy machine causes failovers of its own. They are faults too, and change the answers while they are read. */
  const judged = async (fresh: readonly Order[], terms: string) => {
    for (;;) {
      const before = await termsNow()
      let seen!: Awaited<ReturnType<typeof judge>>
      const verdict = await t.try(async (t) => {
        seen = await judge(t, coordinator.url(), truth, before === terms ? fresh : [])
      })
      if (before === (await termsNow())) {
        verdict.commit()
        return seen
      }
      verdict.discard()
      t.log('a failover that was not planned has changed the answers')
      await ends()
    }
  }
  const ofEachMode = (plan: (n: number) => Plan, onBegun?: () => void) =>
    MODES.map((_, n) => orders.run(plan(n), onBegun))

  await connect()
  const terms = await termsNow()
  const fresh = await Promise.all([
    ...ofEachMode((n) => planOf(r, n, true)),
    ...ofEachMode((n) => planOf(r, n, false, realSleep(LONG_MS)))
  ])
  await ends()
  await judged(fresh, terms)

  let seen = { untimed: 0, partly: 0 }
  for (const signal of signals) {
    const end = await coordinator.aim()
    const [down, back] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
    const release = () => r.pick([down.promise, back.promise, back.promise.then(() => realSleep(LONG_MS / 2))])
    let begun = 0
    const running = [
      ...ofEachMode(
        (n) => planOf(r, n, true),
        () => begun++
      ),
      ...ofEachMode(
        (n) => planOf(r, n, false, release()),
        () => begun++
      ),
      ...ofEachMode(
        (n) => planOf(r, n, false, release()),
        () => begun++
      )
    ]
    await eventually(() => begun === running.length, 'the begins')
    await realSleep(LONG_MS + r.below(LONG_MS))
    // The log does not have the ends of these orders yet, although their callers have the outcome.
    await Promise.all(ofEachMode((n) => planOf(r, n, false)))
    const from = Date.now()
    const ended = end(signal, LONG_MS + r.below(LONG_MS))
    void realSleep(LONG_MS / 2).then(down.resolve)
    await ended
    await connect()
    await orders.served()
    truth.outages.push({ from, to: Date.now() })
    back.resolve()
    await Promise.all([...running, ends()])
    await ends()
    const terms = await termsNow()
    const fresh = await Promise.all(ofEachMode((n) => planOf(r, n, false)))
    await ends()
    seen = await judged(fresh, terms)
    await coordinator.mend()
  }
  t.log(`of ${orders.all.size} orders, ${seen.untimed} have no duration, and ${seen.partly} an unknown part`)
}
