// One timed round of the order benchmark: each caller places one order after another.
import { setTimeout as sleep } from 'node:timers/promises'
import type { SqlServer } from '../../support/sql-server.ts'
import { familyCpuMs } from '../proc.ts'
import { spread } from '../report.ts'
import { logBytesOf } from './databases.ts'
import type { Side } from './setups.ts'
import type { Shape } from './shapes.ts'

/** Work that no caller waits for counts too, if it is done within this time. */
export const SETTLE_MS = 60

export interface Load {
  readonly orders: number
  readonly perSecond: number
  readonly medianMs: number
  /** For each order, as is `logBytes`. */
  readonly cpuMs: Readonly<Record<'first' | 'called' | 'coordinator' | 'databases', number>>
  readonly logBytes: number
}

export const sum = (numbers: readonly number[]): number => numbers.reduce((all, one) => all + one, 0)

export async function runLoad(
  { shop, coordinatorPids }: Side,
  databases: readonly SqlServer[],
  shape: Shape,
  callers: number,
  seconds: number
): Promise<Load> {
  const services = shop.services.map(({ pid }) => pid!)
  const groups = [services.slice(0, 1), services.slice(1), coordinatorPids, databases.map(({ pid }) => pid)]
  const cpu = () => groups.map((pids) => sum(pids.map(familyCpuMs)))
  const log = async () => sum(await Promise.all(databases.map(logBytesOf)))
  const [logBefore, cpuBefore, start, times] = [await log(), cpu(), performance.now(), [] as number[]]
  async function buy(_: unknown, caller: number): Promise<void> {
    while (performance.now() < start + 1000 * seconds) times.push(await shop.order(shape, caller))
  }
  await Promise.all(Array.from({ length: callers }, buy))
  const [orders, ms] = [times.length, performance.now() - start]
  await sleep(SETTLE_MS)
  const rounded = (value: number) => Number(value.toPrecision(4))
  const spent = cpu().map((total, i) => rounded((total - cpuBefore[i]!) / orders))
  return {
    orders,
    perSecond: rounded((1000 * orders) / ms),
    medianMs: rounded(spread(times)!.median),
    cpuMs: { first: spent[0]!, called: spent[1]!, coordinator: spent[2]!, databases: spent[3]! },
    logBytes: Math.round(((await log()) - logBefore) / orders)
  }
}
