// When a leader sends records to the store: how many at a time, and in which order.
import test from 'ava'
import { MemoryData } from '../../../../tc-core/storage/memory.ts'
import { BranchStatus } from '../../../../tc-core/wire/messages/codes.ts'
import { TestClock } from '../../../support/clock.ts'
import { NodeHarness } from '../../../support/coordinator.ts'
import { eventually, turns } from '../../../support/eventually.ts'
import { controlled, gate } from '../../../support/storage.ts'

const entries = (data: MemoryData) => [...data.values.keys()].filter((key) => key.includes(':e:')).length

test('a record waits for the one before: requests that arrive meanwhile share it', async (t) => {
  const appends = gate()
  const data = new MemoryData()
  const control = { before: (kind: string) => (kind === 'setIfAbsent' ? appends.pass() : undefined) }
  const h = new NodeHarness({ storage: controlled(data, control) })
  await h.node.start()
  appends.close()
  const begins: Promise<string>[] = []
  for (let i = 0; i < 4; i++) {
    begins.push(h.begin())
    await eventually(() => appends.waiting === 1)
    await turns()
    t.is(appends.waiting, 1)
  }
  const before = entries(data)
  appends.open()
  t.is(new Set(await Promise.all(begins)).size, 4)
  t.is(entries(data) - before, 2)
  await h.node.stop(1000)
})

test('the next record is sent to the store before the replies of the previous one are released', async (t) => {
  const appends = gate()
  const happened: string[] = []
  const control = {
    before(kind: string) {
      if (kind !== 'setIfAbsent') return
      happened.push('append')
      return appends.pass()
    }
  }
  const clock = new TestClock()
  const h = new NodeHarness({ storage: controlled(new MemoryData(), control), runtime: clock })
  await clock.run(h.node.start())
  const send = h.node.request.bind(h.node)
  h.node.request = (request) =>
    send({
      ...request,
      answer(body) {
        happened.push('answer')
        request.answer(body)
      }
    })
  await clock.run(Promise.all([h.begin(), h.begin()]))
  happened.length = 0
  appends.close()
  const first = h.begin()
  // The delay was in vain, so the next record is not delayed.
  clock.pass(1)
  await eventually(() => appends.waiting === 1)
  const second = h.begin()
  await turns()
  appends.open()
  await Promise.all([first, second])
  t.deepEqual(happened, ['append', 'append', 'answer', 'answer'])
  await clock.run(h.node.stop(1000))
})

test('a record waits until the clients that were just answered have sent their next request: one record for all', async (t) => {
  const appends = gate()
  const data = new MemoryData()
  const control = { before: (kind: string) => (kind === 'setIfAbsent' ? appends.pass() : undefined) }
  const clock = new TestClock()
  const h = new NodeHarness({ storage: controlled(data, control), runtime: clock })
  await clock.run(h.node.start())
  appends.close()
  const first = [h.begin(), h.begin()]
  await eventually(() => appends.waiting === 1)
  const second = [h.begin(), h.begin()]
  clock.pass(4)
  appends.open()
  appends.close()
  await Promise.all(first)
  await turns()
  t.is(appends.waiting, 0, 'it waits')
  const before = entries(data)
  const third = [h.begin(), h.begin()]
  await eventually(() => appends.waiting === 1)
  appends.open()
  await Promise.all([...second, ...third])
  t.is(entries(data) - before, 1)
  await clock.run(h.node.stop(1000))
})

test('a client that sends no further request delays the others no longer than a record takes', async (t) => {
  const appends = gate()
  const control = { before: (kind: string) => (kind === 'setIfAbsent' ? appends.pass() : undefined) }
  const clock = new TestClock()
  const h = new NodeHarness({ storage: controlled(new MemoryData(), control), runtime: clock })
  await clock.run(h.node.start())
  appends.close()
  const first = h.begin()
  await eventually(() => appends.waiting === 1)
  const second = h.begin()
  clock.pass(4)
  appends.open()
  appends.close()
  await first
  t.is(appends.waiting, 0)
  clock.pass(4)
  await eventually(() => appends.waiting === 1)
  appends.open()
  await clock.run(second)
  await clock.run(h.node.stop(1000))
  t.pass()
})

test('a leader whose store does not answer stays idle, even with effects that nobody waits for', async (t) => {
  const appends = gate()
  let timers = 0
  const runtime = new TestClock()
  const { timer } = runtime
  runtime.timer = (ms, then) => {
    timers++
    return timer(ms, then)
  }
  const control = { before: (kind: string) => (kind === 'setIfAbsent' ? appends.pass() : undefined) }
  const h = new NodeHarness({ storage: controlled(new MemoryData(), control), runtime })
  await runtime.run(h.node.start())
  const xid = await runtime.run(h.begin())
  await runtime.run(h.request({ type: 11, xid, branchType: 1, resourceId: 'r', lockKey: '', applicationData: '' }))
  const committed = h.request({ type: 7, xid, extraData: '' })
  await runtime.until(() => h.calls.length === 1)
  appends.close()
  const next = h.begin()
  await runtime.until(() => appends.waiting === 1)
  // The end of the transaction is an effect that nobody waits for.
  h.calls[0]!.done(BranchStatus.PhaseTwo_Committed)
  await runtime.run(committed)
  timers = 0
  await runtime.advance(200)
  t.true(timers < 20, `${timers} timers in 200 ms`)
  appends.open()
  await runtime.run(next)
  await runtime.run(h.node.stop(1000))
})
