// Counts what one order takes when it runs alone: flushes in series, and round trips and statements at its databases.
import { setTimeout as sleep } from 'node:timers/promises'
import type { SqlServer } from '../../support/sql-server.ts'
import { STATEMENTS_OF_ASKING, statementsOf } from './databases.ts'
import { SETTLE_MS, sum } from './load.ts'
import type { Shape } from './shapes.ts'
import type { Shop } from './shop.ts'
import type { Disk } from './slow-flush.ts'

/** Periodic work and a busy machine can only add to a figure, so the least of this many orders counts. */
const SAMPLES = 5
const DELAY_MS = 40

export interface Counts {
  /** It comes from times, so it is only close to a whole number. */
  readonly flushes: number | null
  readonly roundTrips: number
  readonly statements: number
}

export async function countOrder(shop: Shop, databases: readonly SqlServer[], disk: Disk, shape: Shape) {
  const statements = async () => sum(await Promise.all(databases.map(statementsOf)))
  const asking = sum(databases.map(({ dialect }) => STATEMENTS_OF_ASKING[dialect]))
  const usual: { ms: number; roundTrips: number; statements: number }[] = []
  for (let i = 0; i < SAMPLES; i++) {
    const [statementsBefore, tripsBefore] = [await statements(), await shop.roundTrips()]
    const ms = await shop.order(shape)
    await sleep(SETTLE_MS)
    const roundTrips = (await shop.roundTrips()) - tripsBefore
    usual.push({ ms, roundTrips, statements: (await statements()) - statementsBefore - asking })
  }
  const least = (figure: keyof (typeof usual)[0]) => Math.min(...usual.map((one) => one[figure]))

  // No statement tells whether its server flushes. But if each flush takes longer, so does the order for each in series.
  disk.delay(DELAY_MS)
  const slowed: number[] = []
  for (let i = 0; i < SAMPLES; i++) {
    slowed.push(await shop.order(shape))
    await sleep(3 * DELAY_MS)
  }
  disk.delay(0)
  const flushes = Number(Math.max(0, (Math.min(...slowed) - least('ms')) / DELAY_MS).toFixed(2))
  return { flushes, roundTrips: least('roundTrips'), statements: least('statements') } satisfies Counts
}
