// What the option `workers` means on a machine.
import { availableParallelism } from 'node:os'

/**
 * Up to this many cores, `auto` means one process, which can use them all because the store runs in its own threads.
 */
const FEW_CORES = 2
/** The most workers for `auto`. More would only divide the work into smaller pieces. */
const MAX_AUTO = 32

export function workersOf(workers: string, cores = availableParallelism()): number {
  if (workers !== 'auto') return Number(workers)
  return cores <= FEW_CORES ? 1 : Math.min(cores - 1, MAX_AUTO)
}
