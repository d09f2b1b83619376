// What the history says while the store does not answer.
import test from 'ava'
import { NORMAL } from '../../sim/kv.ts'
import { HistoryWorld } from './world.ts'

test('a new leader that has not found the history yet does not say that a transaction is unknown', async (t) => {
  const world = new HistoryWorld(1)
  world.end(0, 1)
  await world.pass(20_000)
  const xid = world.expected[0]!
  world.replicas[1]!.history.recordedElsewhere(world.recorder.recorded)
  world.kv.conditions = { ...NORMAL, silent: true }
  world.takeLead(1)
  await t.throwsAsync(world.answer(world.recorder.transaction(xid)), { message: /try again/ })
  await t.throwsAsync(world.all({ xid }), { message: /try again/ })
  world.kv.conditions = NORMAL
  await world.pass(20_000)
  t.like(await world.answer(world.recorder.transaction(xid)), { xid })
})

test('a write that fails after its leader has stopped is no warning, and the next leader repeats it', async (t) => {
  const world = new HistoryWorld(1)
  await world.answer(world.recorder.transaction('unknown'))
  world.end(0, 1)
  await world.pass(100)
  world.kv.conditions = { ...NORMAL, silent: true }
  await world.answer(world.recorder.saved(world.log.length, 10))
  world.replicas[0]!.lead!.over = true
  await world.pass(20_000)
  t.deepEqual(world.lines, [])
  world.kv.conditions = NORMAL
  world.takeLead(1)
  await world.pass(20_000)
  t.is(await world.written(), 1)
})
