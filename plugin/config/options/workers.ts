// The option `workers`, and what it means on a machine.
import { availableParallelism } from 'node:os'
import type { Option } from './option.ts'

/** On a machine with as few cores, a single process uses them well: it has threads of its own for the store. */
const FEW_CORES = 2
/** More would only divide the work into smaller pieces. */
const MAX_AUTO = 32

export const WORKERS_OPTIONS = [
  {
    key: 'workers',
    type: 'string',
    default: '1',
    pattern: '^(auto|[1-9][0-9]?)$',
    form: 'auto, or a whole number, 1 to 99',
    commandOnly: true,
    doc: 'Number of processes that share the ports, the store and the work of this one. auto: one less than there are cores, and a single process on one or two cores. See [workers](workers.md).'
  }
] as const satisfies readonly Option[]

export function workersOf(workers: string, cores = availableParallelism()): number {
  if (workers !== 'auto') return Number(workers)
  return cores <= FEW_CORES ? 1 : Math.min(cores - 1, MAX_AUTO)
}
