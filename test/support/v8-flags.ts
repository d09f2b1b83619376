// The V8 flags for many short tests. They apply to the whole process, and so to all of ava's workers.
import { setFlagsFromString } from 'node:v8'
import { collectRarely } from './rare-collections.ts'

export function setV8Flags(): void {
  collectRarely()
  // Most code is used by a few tests only, so optimizing it takes longer than it saves.
  setFlagsFromString('--invocation-count-for-maglev=4000')
  setFlagsFromString('--invocation-count-for-turbofan=60000')
  // Otherwise garbage.ts would change the flags in the middle of a run.
  setFlagsFromString('--expose-gc')
}
