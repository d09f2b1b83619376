// Compares all that the API says about times with the truth. Each bound follows from what the services have seen, so a
// busy machine only widens it.
import type { ExecutionContext } from 'ava'
import type { Dashboard, Share, TraceView } from '../../../plugin/admin/traces/views.ts'
import type { TransactionDetail, TransactionSummary } from '../../../tc-core/operator/operator.ts'
import { eventually } from '../../support/eventually.ts'
import { wholeAnswer } from '../../support/whole-answer.ts'
import type { Order, Period } from './orders.ts'

/** For clocks that count whole milliseconds, at each of some twenty events. */
const ROUNDING_MS = 40
export const RETRY_MS = 100
const SERVICES = ['application', 'rm']

export interface Truth {
  readonly orders: ReadonlyMap<string, Order>
  /** From each signal until the services were served again. */
  readonly outages: readonly Period[]
  /** When each order was first seen to have ended. */
  readonly seenEnded: ReadonlyMap<string, number>
}

const lacksSpans = ({ spans, unavailable }: TraceView) => unavailable.length > 0 && spans.some(({ missing }) => missing)
const sum = (numbers: readonly number[]) => numbers.reduce((a, b) => a + b, 0)
const msOf = (shares: readonly Share[]) => sum(shares.map(({ ms }) => ms))

/** How much of the whole is covered by any of the periods. */
function covered(periods: readonly Period[], whole: Period): number {
  let [at, ms] = [whole.from, 0]
  for (const { from, to } of periods.toSorted((a, b) => a.from - b.from)) {
    ms += Math.max(0, Math.min(to, whole.to) - Math.max(from, at))
    at = Math.max(at, to)
  }
  return ms
}

const lifeOf = ({ seenEnded }: Truth, { xid, begin, told }: Order): Period => ({
  from: begin.from,
  to: told || seenEnded.get(xid)!
})

function judgeDuration(t: ExecutionContext, truth: Truth, xid: string, ms: number, where: string): void {
  const order = truth.orders.get(xid)!
  const { from, to } = lifeOf(truth, order)
  // The caller of a saga has its outcome before the engine is called.
  const [least, most] = [order.done - order.begin.to, to - from]
  t.true(ms >= least - ROUNDING_MS && ms <= most + ROUNDING_MS, `${where} of ${xid} is ${ms}, not ${least} to ${most}`)
}

function judgeShares(t: ExecutionContext, truth: Truth, order: Order, { shares, ms }: TraceView, isFresh: boolean) {
  const life = { from: order.begin.from, to: Math.min(lifeOf(truth, order).to, order.begin.to + ms! + ROUNDING_MS) }
  const outage = covered(truth.outages, life)
  // The time of requests and calls on their way. A report that is placed a little wrong may count it twice.
  const noise = 2 * (life.to - life.from - covered([...order.busy, ...truth.outages], life)) + ROUNDING_MS
  const about = JSON.stringify({ shares, ms, outage, noise, order, outages: truth.outages })
  t.true(Math.abs(msOf(shares) - ms!) < 1, about)
  const ours = shares.filter(({ kind }) => kind !== 'unknown' && !SERVICES.includes(kind))
  t.true(msOf(ours) <= outage + noise, `we are blamed: ${about}`)
  const ofServices = shares.filter(({ kind }) => SERVICES.includes(kind))
  for (const [names, own] of Map.groupBy(ofServices, ({ service }) => service)) {
    const busy = order.busy.filter(({ service }) => names.split(' / ').includes(service))
    // An XA branch registers in the middle of its work, so without a report the next service is a suspect too.
    const suspected = order.plan.mode === 'XA' ? order.busy : busy
    t.true(msOf(own) <= covered(suspected, life) + noise + RETRY_MS, `${names} is blamed: ${about}`)
  }
  if (!isFresh) return
  t.false(
    shares.some(({ kind }) => kind === 'unknown'),
    `unknown without a fault: ${about}`
  )
  t.true(msOf(ofServices) >= covered(order.busy, life) - noise, `the services are spared: ${about}`)
}

/**
 * @param fresh the orders that have met no fault, so that all their times must be known
 * @returns how many orders have no duration, and how many have one with an unknown part
 */
export async function judge(t: ExecutionContext, url: string, truth: Truth, fresh: readonly Order[]) {
  const get = <T>(path: string, isWhole?: (answer: T) => boolean) => wholeAnswer(`${url}/api/v1/${path}`, isWhole)
  const { items } = await get<{ items: TransactionSummary[] }>('transactions?ended=true&limit=1000')
  const untimed = new Set<string>()
  let partly = 0
  for (const order of truth.orders.values()) {
    const { xid } = order
    const { duration, detailsLost } = await get<TransactionDetail>(`transactions/${xid}`)
    const trace = await get<TraceView>(
      `traces/${xid}`,
      (one) => one.recorded && !(fresh.includes(order) && lacksSpans(one))
    )
    let otlp!: Response
    await eventually(async () => (otlp = await fetch(`${url}/api/v1/traces/${xid}/otlp`)).status < 500, 'an answer')
    const file = await otlp.text()
    t.like(items.find((one) => one.xid === xid)!, { duration, detailsLost })
    const isKnown = duration !== undefined
    t.deepEqual([!detailsLost, trace.ms !== null, otlp.ok], [isKnown, isKnown, isKnown], `${xid} ${file.slice(0, 200)}`)
    if (!isKnown) {
      t.false(fresh.includes(order), `${xid} has no duration without a fault`)
      untimed.add(xid)
      continue
    }
    judgeDuration(t, truth, xid, duration, 'the duration')
    judgeDuration(t, truth, xid, trace.ms!, 'the trace')
    judgeShares(t, truth, order, trace, fresh.includes(order))
    const hasUnknown = trace.shares.some(({ kind }) => kind === 'unknown')
    t.is(file.includes('seata.unknown.ms'), hasUnknown)
    if (hasUnknown) partly++
  }

  const { total, slowest, points, causes, examined, shares } = await get<Dashboard>('traces')
  const orders = [...truth.orders.values()]
  const rolledBack = orders.filter(({ plan }) => plan.isRollback).length
  t.like(total, { count: orders.length, rolledBack })
  t.is(causes.examined, rolledBack)
  const timed = [...truth.orders.keys()].filter((xid) => !untimed.has(xid))
  t.deepEqual(points.map(({ xid }) => xid).sort(), timed.sort())
  for (const { xid, ms } of [...slowest, ...points]) {
    t.false(untimed.has(xid), `${xid} is listed with ${ms} ms, but its page says unknown`)
    judgeDuration(t, truth, xid, ms!, 'the listed duration')
  }
  const lives = orders.map((order) => lifeOf(truth, order)).map(({ from, to }) => to - from)
  t.is(examined, orders.length - untimed.size)
  t.true(msOf(shares) * examined <= sum(lives) + orders.length * ROUNDING_MS, JSON.stringify({ shares, lives }))
  // The counts and the history are written at different times, so each may know durations that the other has lost.
  t.true(total.untimed <= orders.length - fresh.length, `${total.untimed} are counted without a duration`)
  // A duration that is made up exceeds its own order's life.
  for (const minMs of lives.map((ms) => Math.ceil(1.2 * ms + ROUNDING_MS)).filter((_, i) => i % 4 === 0)) {
    const { count } = (await get<Dashboard>(`traces?minMs=${minMs}`)).total
    t.true(count <= lives.filter((ms) => 1.1 * ms + ROUNDING_MS >= minMs).length, `${count} took over ${minMs} ms`)
  }
  return { untimed: untimed.size, partly }
}
