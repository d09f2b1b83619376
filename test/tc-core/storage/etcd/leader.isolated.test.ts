// The choice of the etcd member: the leader is used if it answers soon. With a clock of its own, a test has no late members on a busy machine.
import { status } from '@grpc/grpc-js'
import test from 'ava'
import { TestClock } from '../../../support/clock.ts'
import type { TestContext } from '../../../support/context.ts'
import { eventually } from '../../../support/eventually.ts'
import { replaceGlobalClock } from '../../../support/global-clock.ts'
import { cluster, open, type StandIn } from './server.ts'

function use(t: TestContext, clock: TestClock): TestClock {
  t.teardown(replaceGlobalClock(clock))
  return clock
}

test.serial('the leader is used, even if another member answers first', async (t) => {
  const { data, members, url } = await cluster(t, 3)
  use(t, new TestClock())
  const [, , leader] = members
  data.leader = leader!
  let answer = () => {}
  const answered = new Promise<void>((resolve) => (answer = resolve))
  data.fate = async (call) => {
    if (call.server === leader) await answered
    else if (call.method === 'Status') setImmediate(answer)
    return null
  }
  const storage = await open(t, url)
  t.true(await storage.lane('a').setIfAbsent('k', Buffer.from('v')))
  t.deepEqual(
    data.calls.map(({ server }) => server === leader),
    [true]
  )
})

test.serial('members of another cluster are not used, even if they are the only ones that answer', async (t) => {
  use(t, TestClock.automatic(5))
  const { data, members, url } = await cluster(t, 2)
  const [own, other] = members
  data.leader = other!
  other!.cluster = 2
  const lane = (await open(t, `${url}?cluster=1`)).lane('a')
  t.true(await lane.setIfAbsent('k', Buffer.from('v')))
  own!.stop()
  await t.throwsAsync(lane.setIfAbsent('l', Buffer.from('v')))
  await t.throwsAsync(lane.setIfAbsent('m', Buffer.from('v')), { message: /it belongs to another etcd cluster/ })
  t.true(data.calls.every(({ server }) => server === own))
})

test.serial('another cluster is also recognized if it tells its status only to root', async (t) => {
  use(t, TestClock.automatic(5))
  const { data, members, url } = await cluster(t, 2)
  const [own, other] = members
  other!.cluster = 2
  data.fate = ({ method }) => (method === 'Status' ? { code: 7, text: 'etcdserver: permission denied' } : null)
  const lane = (await open(t, `${url.replace('//', '//user:secret@')}?cluster=1`)).lane('a')
  t.true(await lane.setIfAbsent('k', Buffer.from('v')))
  own!.stop()
  await t.throwsAsync(lane.setIfAbsent('l', Buffer.from('v')))
  await t.throwsAsync(lane.setIfAbsent('m', Buffer.from('v')), { message: /it belongs to another etcd cluster/ })
  t.deepEqual([...data.values.keys()], ['k'])
})

test.serial('a slow leader is not waited for', async (t) => {
  use(t, TestClock.automatic(5))
  const { data, members, url } = await cluster(t, 2)
  const [other, leader] = members
  data.leader = leader!
  data.fate = (call) => (call.server === leader ? 'silent' : null)
  const storage = await open(t, url)
  t.true(await storage.lane('a').setIfAbsent('k', Buffer.from('v')))
  t.true(data.calls.every(({ server }) => server === other))
})

const GONE: Readonly<Record<string, (leader: StandIn, other: StandIn) => void>> = {
  'is not there any more': (leader) => leader.stop(),
  'says itself that it does not lead': (leader, other) => {
    leader.believes = other
  }
}

for (const [what, ends] of Object.entries(GONE)) {
  test.serial(`nothing is sent to members that would forward it to a leader which ${what}`, async (t) => {
    const { data, members, url } = await cluster(t, 3)
    const clock = use(t, new TestClock())
    const [first, second, third] = members
    data.leader = first!
    const lane = (await open(t, url)).lane('a')
    t.true(await lane.setIfAbsent('k', Buffer.from('v')))
    ends(first!, second!)
    data.fate = ({ server, method }) => (server === first && method !== 'Status' ? { code: status.UNAVAILABLE } : null)
    data.calls.length = 0
    await t.throwsAsync(lane.setIfAbsent('l', Buffer.from('v')))
    await t.throwsAsync(lane.setIfAbsent('m', Buffer.from('v')), { message: /its leader is gone/ })
    t.true(data.calls.every(({ server }) => server === first))
    data.leader = third!
    first!.believes = third!
    await t.throwsAsync(lane.setIfAbsent('n', Buffer.from('v')), undefined, 'a failed search is not repeated at once')
    clock.pass(50)
    t.true(await lane.setIfAbsent('n', Buffer.from('v')))
    t.is(data.calls.at(-1)!.server, third!)
  })
}

test.serial('a leader that only we cannot reach is accepted again after a while', async (t) => {
  use(t, TestClock.automatic(5))
  const { data, members, url } = await cluster(t, 2)
  const [first, second] = members
  data.leader = first!
  const lane = (await open(t, url)).lane('a')
  t.true(await lane.setIfAbsent('k', Buffer.from('v')))
  first!.stop()
  const from = performance.now()
  await eventually(() => lane.setIfAbsent('l', Buffer.from('v')).catch(() => false))
  t.is(data.calls.at(-1)!.server, second!)
  t.true(performance.now() - from > 4_000)
})

test.serial('a member that reports its leader only to authenticated clients is asked again with a token', async (t) => {
  const { data, members, url } = await cluster(t, 3, 'u:p@')
  use(t, new TestClock())
  data.leader = members[2]!
  data.fate = ({ method, token }) =>
    method === 'Status' && !token ? { code: status.INVALID_ARGUMENT, text: 'etcdserver: user name is empty' } : null
  const storage = await open(t, url)
  t.true(await storage.lane('a').setIfAbsent('k', Buffer.from('v')))
  t.is(data.calls.at(-1)!.server, members[2]!)
})

for (const isListed of [true, false])
  test.serial(`a new leader is followed only if the URL lists it: ${isListed}`, async (t) => {
    const { data, members } = await cluster(t, 3)
    use(t, new TestClock())
    const [first, , last] = members
    data.leader = first!
    const storage = await open(t, `etcd://${members.slice(0, isListed ? 3 : 2).map(({ address }) => address)}`)
    await storage.members!()
    const [arrived, answer] = [Promise.withResolvers<void>(), Promise.withResolvers<null>()]
    data.fate = async ({ method }) => {
      if (method !== 'Txn') return null
      arrived.resolve()
      return answer.promise
    }
    const inFlight = storage.lane('a').setIfAbsent('k1', Buffer.from('v'))
    await arrived.promise
    data.leader = last!
    await storage.members!()
    answer.resolve(null)
    t.true(await inFlight)
    t.true(await storage.lane('a').setIfAbsent('k2', Buffer.from('v')))
    t.is(data.calls.at(-1)!.server, isListed ? last! : first!)
  })

test.serial(
  'a server that has become a cluster of its own is not followed, although it says that it leads',
  async (t) => {
    const { data, members, url } = await cluster(t, 3)
    use(t, new TestClock())
    const [first, stranger, last] = members as [StandIn, StandIn, StandIn]
    data.leader = first
    const storage = await open(t, url)
    Object.assign(stranger, { cluster: 2, believes: stranger })
    // The true leader answers after the stranger.
    let strangerAsked = Promise.withResolvers<void>()
    data.fate = async ({ method, server }) => {
      if (method === 'Status' && server === stranger) setImmediate(strangerAsked.resolve)
      else if (method === 'Status' && server === data.leader) await strangerAsked.promise
      return null
    }
    for (const leader of [first, last]) {
      data.leader = leader
      strangerAsked = Promise.withResolvers()
      await storage.members!()
      await storage.lane('a').set('k', Buffer.from('v'))
      t.is(data.calls.at(-1)!.server, leader)
    }
  }
)
