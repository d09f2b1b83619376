// How the memory of a view's state is counted.

import test from 'ava'
import { DEFAULT_LIMITS } from '../../../../tc-core/base/limits.ts'
import { systemRuntime } from '../../../../tc-core/base/runtime.ts'
import type { ReplicaOptions } from '../../../../tc-core/replica/common/replica-options.ts'
import { LogView } from '../../../../tc-core/replica/follower/log-view.ts'
import { memory } from '../../../../tc-core/telemetry/memory.ts'
import { storeWith } from '../../../support/profile.ts'
import { packAll } from '../../core/harness.ts'

const OPTIONS = {
  cluster: 'test',
  fragment: 0,
  storage: { ...storeWith(), lane: () => null },
  clock: systemRuntime,
  settings: { limits: DEFAULT_LIMITS }
} as unknown as ReplicaOptions

const EVENTS = { trouble() {}, failed() {} }

/** Returns the bytes that it can need. */
function packOwner(view: LogView): number {
  view.state.locks.lock('x:1:1', 1n, 'r', [{ table: 't', pk: '1' }], 0)
  packAll(view.state)
  view.changedState()
  return view.state.footprint.reserved
}

test('a state counts once, and only while a view has it', (t) => {
  const quiet = () => {}
  const logger = { debug: quiet, info: quiet, warn: quiet, error: quiet }
  memory.evaluate({ heap: 0, heapLimit: 1e6 / 0.7, outside: 0, available: 1e9 }, logger)
  const counted = () => Math.round(memory.saturation * 1e6)
  const led = new LogView(OPTIONS, EVENTS, null)
  const bytes = packOwner(led)
  t.true(bytes > 0)
  const followed = new LogView(OPTIONS, EVENTS, null, led)
  t.is(counted(), bytes)
  led.end()
  led.changedState()
  t.is(counted(), bytes)
  followed.log.machine.load({ index: 1, term: 1 })
  t.is(counted(), 0, 'a snapshot replaces the state')
  followed.state.isIncomplete = false
  packOwner(followed)
  t.is(counted(), bytes)
  followed.end()
  t.is(counted(), 0)
})
