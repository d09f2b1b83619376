// Requests of a fragment that is out of service: the first ones wait, later ones fail at once.

import test from 'ava'
import { OUTAGE_WAIT_MS } from '../../../tc-core/link/failover-times.ts'
import { transactionId } from '../../../tc-core/wire/xid.ts'
import { eventually } from '../../support/eventually.ts'
import { slowTest } from '../../support/slow-test.ts'
import { begin, begun, start } from '../fake-upstream.ts'
import { FakeCluster, startGateway } from '../nodes/fake-node.ts'

test('during an outage requests wait only as long as one request may wait; later ones fail at once with the same answer, until it is over', async (t) => {
  const { upstream, gateway, client, clock } = await start(t)
  const c = await client()
  gateway.servingChanged(0)
  upstream.serving = false
  gateway.servingChanged(0)
  const messages = [begin, { type: 15, xid: '10.1.1.1:8091:1', extraData: '' }]
  for (const [id, message] of messages.entries()) c.send(message, { id })
  await eventually(() => gateway.parked === 2)
  await clock.advance(OUTAGE_WAIT_MS + 100)
  const slow = [(await c.answer(0)).message, (await c.answer(1)).message]
  const sent = clock.steady()
  for (const [i, message] of messages.entries()) {
    const fast = await clock.run(c.request(message, { id: 2 + i }))
    t.regex(fast.msg, /no leader serves fragment 0, try again later/)
    t.deepEqual(fast, slow[i], 'clients could treat the answer unlike that of a request that has waited')
  }
  t.true(clock.steady() - sent < 1_000, 'requests have waited in the middle of an outage')
  upstream.serving = true
  t.is((await c.request(begin, { id: 5 })).resultCode, 1)
  // The next outage begins anew.
  upstream.serving = false
  c.send(begin, { id: 6 })
  await eventually(() => gateway.parked === 1)
  upstream.serving = true
  await clock.until(() => gateway.parked === 0)
  t.is((await c.answer(6)).message!.resultCode, 1)
})

test('requests wait again when a cluster starts after a long outage, with no fragment at first', async (t) => {
  const { upstream, gateway, client, clock } = await start(t)
  const c = await client()
  gateway.servingChanged(0)
  upstream.serving = false
  gateway.servingChanged(0)
  clock.skip(10 * OUTAGE_WAIT_MS)
  t.regex((await clock.run(c.request(begin, { id: 1 }))).msg, /no leader serves fragment 0/)
  const setFragments = (all: number[]) => {
    upstream.openFragments = () => all
    upstream.exists = (fragment) => all.includes(fragment)
    gateway.fragmentsChanged()
  }
  setFragments([])
  c.send(begin, { id: 2 })
  await eventually(() => gateway.parked === 1)
  setFragments([0])
  c.send(begin, { id: 3 })
  await eventually(() => gateway.parked === 2)
  let looks = 0
  upstream.serves = () => ++looks > 5
  await clock.until(() => looks > 5)
  upstream.serving = true
  await clock.until(() => gateway.parked === 0)
  for (const id of [2, 3])
    t.is((await c.answer(id)).message!.resultCode, 1, 'a request that waited for the start failed')
})

test('requests of a fragment that was never served wait: it may be starting', async (t) => {
  const { upstream, gateway, client, clock } = await start(t)
  const c = await client()
  upstream.serving = false
  gateway.servingChanged(0)
  clock.skip(10 * OUTAGE_WAIT_MS)
  c.send(begin, { id: 1 })
  await eventually(() => gateway.parked === 1)
  upstream.serving = true
  await clock.until(() => gateway.parked === 0)
  t.is((await c.answer(1)).message!.resultCode, 1)
})

test('a fragment that answers is not out of service, even if it refuses requests whenever it is looked at', async (t) => {
  const { upstream, gateway, client, clock } = await start(t)
  const c = await client()
  gateway.servingChanged(0)
  let isFull = true
  upstream.serves = () => false
  upstream.on = (request) => (isFull ? request.refuse('unavailable') : request.answer(begun('x')))
  gateway.servingChanged(0)
  clock.skip(OUTAGE_WAIT_MS + 1)
  isFull = false
  t.is((await c.request(begin, { id: 1 })).resultCode, 1)
  isFull = true
  c.send(begin, { id: 2 })
  await eventually(() => gateway.parked === 1)
  t.pass()
})

slowTest('requests wait for the leader when a node is back after a long outage', async (t) => {
  const cluster = new FakeCluster(t)
  const [node, other] = [await cluster.node('n1'), await cluster.node('n2')]
  node.on = node.confirm
  node.lead({ 0: 1 })
  other.lead({ 1: 1 })
  const { links, gateway, client } = await startGateway(t, [node, other])
  const c = await client()
  await c.registerTM('2.0.0')
  const status = { type: 15, xid: `127.0.0.1:8091:${transactionId(0, Date.now(), 1)}`, extraData: '' }
  t.is((await c.request(status, { id: 1 })).resultCode, 1)
  node.close()
  node.leading = []
  t.is((await c.request(status, { id: 2 })).resultCode, 0)
  const sent = cluster.clock.steady()
  t.is((await c.request(status, { id: 3 })).resultCode, 0)
  t.true(cluster.clock.steady() - sent < OUTAGE_WAIT_MS / 2, 'it has waited for a leader')
  await node.listen()
  await eventually(() => links.state.every(({ up }) => up))
  c.send(status, { id: 4 })
  await eventually(() => gateway.parked === 1)
  let looks = 0
  const { serves } = Object.getPrototypeOf(links) as typeof links
  links.serves = (fragment) => ++looks > 0 && serves.call(links, fragment)
  await eventually(() => looks > 10)
  node.lead({ 0: 2 })
  t.is((await c.answer(4)).message!.resultCode, 1, 'a request failed while the cluster was starting')
})
