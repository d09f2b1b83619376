// The phases of a replica: operations that were begun in one phase, above all timers, have no effect in a later one.
import test from 'ava'
import { DEFAULT_SNAPSHOTS } from '../../../tc-core/base/defaults.ts'
import { DEFAULT_LIMITS } from '../../../tc-core/base/limits.ts'
import type { Clock } from '../../../tc-core/base/runtime.ts'
import { Fragment } from '../../../tc-core/core/fragment.ts'
import { DEFAULT_SETTINGS } from '../../../tc-core/core/step/settings.ts'
import { Replica } from '../../../tc-core/replica/replica.ts'
import { MemoryData } from '../../../tc-core/storage/memory.ts'
import { TestClock } from '../../support/clock.ts'
import { eventually } from '../../support/eventually.ts'
import { recordingLog } from '../../support/log.ts'
import { controlled } from '../../support/storage.ts'

/** Long timers that were not cancelled wait until the test fires them. */
function heldTimers() {
  const held = new Set<() => void>()
  const running = TestClock.automatic(5)
  const clock: Clock = {
    ...running,
    timer: (ms, then) => {
      if (ms < 500) return running.timer(ms, then)
      held.add(then)
      return () => void held.delete(then)
    }
  }
  const fire = () => {
    for (const then of [...held]) {
      held.delete(then)
      then()
    }
  }
  return { clock, held, fire }
}

function replica(data: MemoryData, node: string, clock: Clock = TestClock.automatic(5)): Replica {
  return new Replica({
    cluster: 'test',
    fragment: 0,
    node,
    writer: BigInt(node.charCodeAt(0)),
    window: 2,
    inflight: 1,
    storage: controlled(data, { before: () => {} }),
    settings: { ...DEFAULT_SETTINGS, limits: DEFAULT_LIMITS },
    snapshots: DEFAULT_SNAPSHOTS,
    clock,
    logger: recordingLog(),
    downstream: () => null,
    sendHomeMessage: () => {},
    changed: () => {}
  })
}

/** A log whose first record is damaged until it is repaired. */
async function damagedLog() {
  const data = new MemoryData()
  const first = replica(data, 'a')
  await first.start()
  await first.stop(0)
  const key = [...data.values.keys()].find((name) => name.includes(':e:'))!
  const good = data.values.get(key)!
  data.values.set(key, Buffer.from('damaged'))
  return { data, mend: () => void data.values.set(key, good) }
}

test('after several failures, no earlier restart takes the lead from a replica that leads by now', async (t) => {
  const { data, mend } = await damagedLog()
  const { clock, held, fire } = heldTimers()
  const b = replica(data, 'b', clock)
  await b.follow()
  t.is(b.role, 'stopped')
  await b.acceptLead(99)
  await b.follow()
  t.is(b.role, 'stopped')
  t.is(held.size, 1, 'one restart is due, however often it failed')
  mend()
  fire()
  await eventually(() => b.role === 'follower')
  t.true(await b.lead())
  fire()
  t.is(b.role, 'leader')
  t.true(b.leading)
  await b.stop(0)
  t.is(held.size, 0, 'a replica that was stopped leaves no timer')
})

test('a replica that was stopped for good does not start again, even if a restart was due', async (t) => {
  const { data, mend } = await damagedLog()
  const { clock, fire } = heldTimers()
  const b = replica(data, 'b', clock)
  await b.follow()
  await b.stop(0)
  mend()
  fire()
  await b.follow()
  t.false(await b.lead())
  t.is(b.index, 0)
})

test('a transferred lead that cannot be taken stops the fragment, not the process', async (t) => {
  const data = new MemoryData()
  const [a, b] = [replica(data, 'a'), replica(data, 'b')]
  await a.start()
  await b.follow()
  const index = await a.transferLead(500, { node: 'b', writer: BigInt('b'.charCodeAt(0)) })
  const { lead } = Fragment.prototype
  t.teardown(() => {
    Fragment.prototype.lead = lead
    return Promise.all([a.stop(0), b.stop(0)])
  })
  Fragment.prototype.lead = () => {
    throw new TypeError('a fault')
  }
  t.false(await b.acceptLead(index!))
  t.regex(b.health.trouble!, /a fault/)
})
