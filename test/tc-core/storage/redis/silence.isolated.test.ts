// The Redis engine's deadline for an answer. The deadline is long, and the test moves the clock past it.
import test from 'ava'
import { StorageError } from '../../../../tc-core/storage/common/port.ts'
import { TestClock } from '../../../support/clock.ts'
import { eventually } from '../../../support/eventually.ts'
import { replaceGlobalClock } from '../../../support/global-clock.ts'
import { bytes, laneTo, PATIENT, start } from './harness.ts'

test('a silent connection is closed, so a late answer is not taken for that of another command', async (t) => {
  const cluster = await start(t)
  const clock = TestClock.automatic(1)
  t.teardown(replaceGlobalClock(clock))
  const lane = await laneTo(t, cluster)
  cluster.values.set('late', bytes('late'))
  let answer: ((_: null) => void) | undefined
  cluster.fault = ({ name }) => (name === 'SET' ? new Promise((resolve) => (answer = resolve)) : null)
  const unanswered = t.throwsAsync(lane.set('k', bytes('v')), { instanceOf: StorageError })
  await eventually(() => answer !== undefined, 'the arrival of the command')
  clock.pass(PATIENT.commandMs)
  t.is((await unanswered)?.message, `${cluster.name(0)}: no answer within ${PATIENT.commandMs} ms`)
  const before = lane.get('late')
  answer!(null)
  t.is((await before)?.toString(), 'late')
  t.is(await lane.get('absent'), null)
  const connections = cluster.seen.filter(({ name, node }) => /ET$/.test(name) && node === 0)
  t.true(new Set(connections.map(({ connection }) => connection)).size > 1)
})
