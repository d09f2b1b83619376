// How the memory of a view's state is counted.
import test from 'ava'
import { DEFAULT_LIMITS } from '../../tc-core/base/limits.ts'
import { systemRuntime } from '../../tc-core/base/runtime.ts'
import type { State } from '../../tc-core/core/state.ts'
import { LogView } from '../../tc-core/replica/log-view.ts'
import type { ReplicaOptions } from '../../tc-core/replica/replica-options.ts'
import { memory } from '../../tc-core/telemetry/memory.ts'
import { packAll } from '../core/harness.ts'

const OPTIONS = {
  cluster: 'test',
  fragment: 0,
  storage: { lane: () => null },
  clock: systemRuntime,
  settings: { limits: DEFAULT_LIMITS }
} as unknown as ReplicaOptions

const EVENTS = { trouble() {}, failed() {} }

/** Returns the bytes that it would take as an object. */
function packOwner(state: State): number {
  state.locks.lock('x:1:1', 1n, 'r', [{ table: 't', pk: '1' }], 0)
  packAll(state)
  return state.packedBytes.asObjects
}

test('packed transactions count once, also while an unanswered call keeps the view of a former leader', (t) => {
  const counted = () => memory.unpacked({ heap: 0, heapLimit: 1, outside: 0, available: 1 }).heap
  const led = new LogView(OPTIONS, EVENTS, null)
  const bytes = packOwner(led.state)
  t.true(bytes > 0)
  led.end()
  const followed = new LogView(OPTIONS, EVENTS, null, led)
  t.is(counted(), bytes)
  followed.log.machine.load()
  followed.state.isIncomplete = false
  packOwner(followed.state)
  t.is(counted(), 2 * bytes, 'the state of a snapshot counts too')
})
