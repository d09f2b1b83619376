// Collects garbage, so that only live objects remain in memory.
import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'

setFlagsFromString('--expose-gc')
const gc = runInNewContext('gc') as () => void

/** Twice, because the second collection waits for memory that the first one frees in the background. */
export function collectGarbage(): void {
  gc()
  gc()
}
