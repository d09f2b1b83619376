// Rules for Seata clients at the gateway: who may register, and that nobody does anything without it.

import test from 'ava'
import type { ClientSession } from '../../../../gateway/clients/client-session.ts'
import { EarlyRms, MAX_EARLY, MAX_WAIT_MS } from '../../../../plugin/security/clients/early-rms.ts'
import { Writer } from '../../../../tc-core/base/bytes.ts'
import { writeFrame } from '../../../../tc-core/wire/frame.ts'
import { PACKAGES } from '../../../../tc-core/wire/messages/codes.ts'
import { writeProtobuf } from '../../../../tc-core/wire/serializers/protobuf-messages.ts'
import { frameOf } from '../../../client/raw.ts'
import { begin } from '../../../gateway/fake-upstream.ts'
import { eventually } from '../../../support/eventually.ts'
import { linuxTest } from '../../../support/linux-test.ts'
import { GROUP, rm, signed, startWith, tm } from './clients.ts'

const PROTOBUF = { package: PACKAGES[0] }
const XID = '10.1.1.1:8091:1'
const branch = { xid: XID, branchType: 0, resourceId: 'db', lockKey: 't:1', applicationData: '' }

linuxTest('only clients that a rule allows may register, and the others are told why', async (t) => {
  const allow = [{ applications: ['orders', 'stock-*'], groups: [GROUP], networks: ['127.0.0.1'] }]
  const { from, records, log } = await startWith(t, { allow })
  const client = await from()
  for (const identity of [{}, { applicationId: 'stock-2' }])
    t.like(await client.request(tm(identity), { id: 1 }), { identified: true })
  t.like(await client.request(rm('db'), { id: 1 }), { identified: true })
  const stranger = await from('127.0.0.9')
  const why = `no rule allows the application orders with the group ${GROUP} from 127.0.0.9`
  // Before version 2 of the protocol there is no message, and Java shows the version of the server.
  const refusal = `RuntimeException[the registration is refused: ${why}]`
  t.like(await stranger.request(tm(), { id: 1 }), { type: 102, identified: false, version: refusal })
  t.like(await stranger.request(rm('db'), { id: 2, version: 2 }), { type: 104, resultCode: 0, msg: refusal })
  t.like(records[0], {
    ...{ result: 'refused', action: 'register', subject: GROUP, who: 'orders', reason: why },
    from: `127.0.0.9:${stranger.socket.localPort}`
  })
  t.is(log.lines.filter(({ text }) => text === 'a client was refused').length, 1)
  for (const identity of [{ applicationId: 'pay' }, { group: 'other' }, { applicationId: 'stock' }])
    t.like(await (await from()).request(tm(identity), { id: 1 }), { identified: false })
})

test('without rules everybody may register, and with an empty list nobody', async (t) => {
  const open = await startWith(t, {})
  t.like(await (await open.from()).request(tm(), { id: 1 }), { identified: true })
  const closed = await startWith(t, { allow: [] })
  t.like(await (await closed.from()).request(tm(), { id: 1 }), { identified: false })
})

linuxTest('a client that is not registered can do nothing, whatever the form of its messages', async (t) => {
  const { from, upstream, gateway } = await startWith(t, { allow: [{ networks: ['127.0.0.1'] }] })
  const allowed = await from()
  await allowed.request(rm('db'), { id: 1 })
  let outcome: unknown
  const call = { id: 1, kind: 'commit', xid: XID, branchId: 5n, branchType: 1, resourceId: 'db' } as const
  const rest = { clientId: 'orders:127.0.0.1:1', applicationData: '', anyApplication: true, timeout: 10_000 }
  gateway.call({ ...call, ...rest }, (result) => {
    outcome = result
  })
  const { id: callId } = await allowed.next(({ message }) => message?.type === 3)
  const stranger = await from('127.0.0.9')
  await stranger.request(tm(), { id: 1 })
  const requests = [
    begin,
    ...[7, 9, 15, 17].map((type) => ({ type, xid: XID, extraData: '', globalStatus: 9 })),
    ...[11, 21].map((type) => ({ type, ...branch })),
    { type: 13, xid: XID, branchId: 5n, branchStatus: 5, resourceId: 'db', applicationData: '', branchType: 0 }
  ]
  for (const request of requests) {
    const w = new Writer()
    writeFrame(w, { version: 1, messageType: 0, codec: 2, compressor: 0, id: 2 }, writeProtobuf(request, PROTOBUF))
    const merged = { type: 59, messages: [request], msgIds: [1] }
    for (const frame of [frameOf(request, { id: 2 }), frameOf(merged, { id: 2 }), w.written]) {
      const refused = await from('127.0.0.9')
      await refused.request(tm(), { id: 1 })
      refused.socket.write(frame)
      await refused.closed
      t.deepEqual(refused.received, [])
    }
  }
  // The answer to another client's call.
  const answer = { type: 4, resultCode: 1, xid: XID, branchId: 5n, branchStatus: 5 }
  stranger.send(answer, { id: callId, messageType: 1 })
  stranger.send(answer, { id: 99, messageType: 1 })
  await stranger.closed
  t.deepEqual(upstream.requests, [])
  t.is(outcome, undefined)
  allowed.send(answer, { id: callId, messageType: 1 })
  await eventually(() => outcome === 5)
})

test('a caller needs the resource of a remote action, although it does not offer it', async (t) => {
  const { from, upstream } = await startWith(t, { allow: [{ resources: ['db', 'reserve'] }] })
  const caller = await from()
  await caller.request({ ...rm('db'), version: '1.6.1' }, { id: 1 })
  const action = { ...branch, type: 11, branchType: 1, lockKey: '' }
  t.like(await caller.request({ ...action, resourceId: 'refund' }, { id: 2 }), { resultCode: 0 })
  caller.send({ ...action, resourceId: 'reserve' }, { id: 3 })
  await eventually(() => upstream.requests.length > 0)
  t.deepEqual(
    upstream.requests.map(({ isRemoteAction }) => isRemoteAction),
    [true]
  )
})

test('an RM answers only for its own application', async (t) => {
  const { from, gateway } = await startWith(t, {})
  const [called, other, again] = [await from(), await from(), await from()]
  await called.request(rm('db'), { id: 1 })
  await other.request(rm('db2', { applicationId: 'pay' }), { id: 1 })
  const outcomes: unknown[] = []
  const call = { id: 1, kind: 'commit', xid: XID, branchId: 5n, branchType: 1, resourceId: 'db' } as const
  const rest = { clientId: 'orders:127.0.0.1:1', applicationData: '', anyApplication: true, timeout: 10_000 }
  gateway.call({ ...call, ...rest }, (outcome) => void outcomes.push(outcome))
  const { id } = await called.next(({ message }) => message?.type === 3)
  const answer = { type: 4, resultCode: 1, xid: XID, branchId: 5n }
  for (const wrong of [id, 77]) other.send({ ...answer, branchStatus: 6 }, { id: wrong, messageType: 1 })
  await other.request(rm(''), { id: 2 })
  t.deepEqual(outcomes, [])
  // Java answers over any connection that it has.
  await again.request(rm('db'), { id: 1 })
  again.send({ ...answer, branchStatus: 5 }, { id, messageType: 1 })
  await eventually(() => outcomes.length > 0)
  t.deepEqual(outcomes, [5])
})

linuxTest(
  'a TM with an access key has to sign with its secret, and an RM counts as having the key of the TM beside it',
  async (t) => {
    const keys = { shop: { secret: 'right' } }
    const { from, records } = await startWith(t, { keys, allow: [{ applications: ['orders'], keys: ['shop'] }] })
    const early = await from()
    t.like(await early.request(rm('db'), { id: 1 }), { identified: false })
    const client = await from()
    for (const extraData of ['', 'ak=null\n', signed('shop', 'wrong'), signed('other', 'right')])
      t.like(await client.request(tm({ extraData }), { id: 1 }), { identified: false }, extraData)
    t.regex(records.at(-2)!.reason, /\(the signature is wrong\)$/)
    // Nobody can find out which keys exist.
    t.is(records.at(-1)!.reason, records.at(-2)!.reason)
    const extraData = signed('shop', 'right')
    t.like(await client.request(tm({ extraData }), { id: 1 }), { identified: true })
    t.like(await client.request(tm({ extraData, applicationId: 'pay' }), { id: 1 }), { identified: false })
    t.like(await (await from('127.0.0.9')).request(rm('db'), { id: 1 }), { identified: false })
    t.like(await early.request(rm('db'), { id: 1 }), { identified: true })
    t.like(await early.request(rm('db2'), { id: 1 }), { identified: true })
    client.destroy()
    await eventually(async () => (await (await from()).request(rm('db'), { id: 1 })).identified === false)
    // It was admitted, and stays so.
    t.like(await early.request(rm('db3'), { id: 1 }), { identified: true })
  }
)

test('an RM has the keys of all TMs beside it, whichever came first or last', async (t) => {
  const keys = { a: { secret: 'a' }, b: { secret: 'b' } }
  const allow = [
    { groups: ['ga'], keys: ['a'] },
    { groups: ['gb'], keys: ['b'] }
  ]
  const { from, admission } = await startWith(t, { keys, allow: [...allow, {}] })
  // It is there before the TMs, while a rule admits everybody.
  const early = await from()
  await early.request(rm('db', { group: 'ga' }), { id: 1 })
  // Two processes of one application on one machine.
  for (const [key, group] of [
    ['a', 'ga'],
    ['b', 'gb']
  ] as const)
    await (await from()).request(tm({ group, extraData: signed(key, key, '127.0.0.1', group) }), { id: 1 })
  admission.change({ keys, allow })
  t.like(await early.request(rm('db2', { group: 'ga' }), { id: 2 }), { identified: true })
  for (const group of ['ga', 'gb'])
    t.like(await (await from()).request(rm('db', { group }), { id: 1 }), { identified: true }, group)
  t.like(await (await from()).request(rm('db', { group: 'gc' }), { id: 1 }), { identified: false })
})

test('an RM that comes before its TM waits for it, and is refused if the TM does not come', async (t) => {
  const keys = { shop: { secret: 's' }, till: { secret: 't' } }
  const allow = [
    { keys: ['shop'], resources: ['db'] },
    { keys: ['till'], applications: ['till'] }
  ]
  const timers: (() => void)[] = []
  const timer = (ms: number, then: () => void) => {
    t.is(ms, MAX_WAIT_MS)
    timers.push(then)
    return () => void timers.splice(timers.indexOf(then), 1)
  }
  const { from, records } = await startWith(t, { keys, allow }, {}, null, timer)
  const [first, other, gone] = [await from(), await from(), await from()]
  first.send(rm('db'), { id: 1 })
  other.send(rm('db', { applicationId: 'pay' }), { id: 1 })
  gone.send(rm('db'), { id: 1 })
  await eventually(() => timers.length === 3)
  gone.destroy()
  await eventually(() => timers.length === 2)
  // No TM would help, and one registration of a connection can wait.
  t.like(await (await from()).request(rm('db2'), { id: 1 }), { identified: false })
  t.like(await first.request(rm('db'), { id: 2 }), { identified: false })
  t.is(records.length, 2)
  // A TM that is refused itself is of no help.
  const client = await from()
  const register = (key: string, secret: string) => client.request(tm({ extraData: signed(key, secret) }), { id: 1 })
  t.like(await register('till', 't'), { identified: false })
  t.is(timers.length, 2)
  t.like(await register('shop', 's'), { identified: true })
  t.like((await first.answer(1)).message, { identified: true })
  t.is(timers.length, 1)
  timers[0]!()
  t.like((await other.answer(1)).message, { identified: false })
  t.regex(records.at(-1)!.reason, /no TM with an access key/)
})

test('limit: RMs that wait for their TM', async (t) => {
  const early = new EarlyRms({ timer: () => () => {} })
  const wait = () => early.wait({} as ClientSession, { type: 103 }, 'orders', () => {})
  for (let i = 0; i < MAX_EARLY; i++) t.true(wait())
  t.false(wait())
})

linuxTest('a signature that was recorded is of no use from another address', async (t) => {
  const keys = { shop: { secret: 's' }, proxied: { secret: 's', anyAddress: true } }
  const { from } = await startWith(t, { keys, allow: [{ keys: ['shop', 'proxied'] }] })
  const register = async (extraData: string, address: string) =>
    (await (await from(address)).request(tm({ extraData }), { id: 1 })).identified
  t.true(await register(signed('shop', 's', '127.0.0.3'), '127.0.0.3'))
  t.false(await register(signed('shop', 's', '10.0.0.7'), '127.0.0.3'))
  t.true(await register(signed('proxied', 's', '10.0.0.7'), '127.0.0.3'))
})

test('a client may serve and lock only resources that its rules name', async (t) => {
  const allow = [
    { applications: ['orders'], resources: ['db-orders*'] },
    { applications: ['orders', 'pay'], resources: ['db-common'] },
    { applications: ['batch'] }
  ]
  const { from, upstream, records } = await startWith(t, { allow })
  const orders = await from()
  t.like(await orders.request(rm('db-orders,db-pay'), { id: 1 }), { identified: false })
  t.is(records[0]!.reason, 'no rule allows the application orders to use the resource db-pay')
  t.like(await orders.request(rm(`db-orders,db-common,seata:delayed:mail,orders#${GROUP}`), { id: 1 }), {
    identified: true
  })
  t.like(await orders.request(rm('db-pay'), { id: 1 }), { identified: false })
  // A connection with resources cannot become that of another application.
  t.like(await orders.request(tm({ applicationId: 'pay' }), { id: 1 }), { identified: false })
  t.like(await orders.request(tm(), { id: 1 }), { identified: true })
  const asked = async (resourceId: string, more: object = {}) => {
    const before = upstream.requests.length
    for (const type of [11, 21]) {
      const request = { type, ...branch, resourceId, ...more }
      const { msg = '' } = await orders.request(request, { id: 5 })
      const merged = await orders.request({ type: 59, messages: [request], msgIds: [7] }, { id: 7 })
      const inner = (merged.messages as { msg?: string }[] | undefined)?.[0] ?? merged
      t.is(/no rule allows this client to use the resource/.test(msg), /no rule/.test(inner.msg ?? ''), resourceId)
    }
    return upstream.requests.length - before
  }
  t.is(await asked('db-orders'), 4)
  t.is(await asked('db-orders-2'), 4)
  t.is(await asked('db-pay'), 0)
  const reason = 'no rule allows the application orders to use the resource db-pay'
  t.like(records.at(-1), { result: 'refused', action: 'lock', subject: GROUP, who: 'orders', reason })
  t.is(await asked('db-orders,db-pay'), 0)
  // The steps of a saga.
  t.is(await asked('reduce#step1', { branchType: 2 }), 4)
  const batch = await from()
  t.like(await batch.request(rm('anything', { applicationId: 'batch' }), { id: 1 }), { identified: true })
})

test('no password in a resource id is written anywhere', async (t) => {
  const { from, records, log } = await startWith(t, { allow: [{ resources: ['db'] }] })
  const client = await from()
  const resourceId = 'root:top-secret@tcp(h:1)/pay'
  t.like(await client.request(rm(resourceId), { id: 1 }), { identified: false })
  await client.request(rm('db'), { id: 2 })
  // Traces contain the answer.
  t.regex((await client.request({ type: 11, ...branch, resourceId }, { id: 3 })).msg, /root:\*\*\*@tcp/)
  t.is(records.length, 2)
  t.true(records.every(({ reason }) => reason.endsWith('root:***@tcp(h:1)/pay')))
  t.notRegex(JSON.stringify(log.lines), /top-secret/)
})

test('a resource id of any length can be refused', async (t) => {
  const { from, upstream } = await startWith(t, { allow: [{ resources: ['db'] }] })
  const client = await from()
  const long = 'ü'.repeat(16_383)
  t.like(await client.request(rm(long), { id: 1 }), { identified: false })
  t.like(await client.request(rm(long), { id: 1, version: 2 }), { identified: false })
  t.like(await client.request(rm('db'), { id: 1 }), { identified: true })
  t.like(await client.request({ type: 11, ...branch, resourceId: long }, { id: 1 }), { resultCode: 0 })
  t.deepEqual(upstream.requests, [])
})

test('when a secret changes, an RM cannot use the key of a TM that has shown the old one', async (t) => {
  const allow = [{ groups: [GROUP], keys: ['shop'] }, { groups: ['open'] }]
  const { from, admission } = await startWith(t, { allow, keys: { shop: { secret: 'old' } } })
  const client = await from()
  await client.request(tm({ group: 'open', extraData: signed('shop', 'old', '127.0.0.1', 'open') }), { id: 1 })
  const beside = async () => (await (await from()).request(rm('db'), { id: 1 })).identified
  t.true(await beside())
  admission.change({ allow, keys: { shop: { secret: 'new' } } })
  t.false(await beside())
  t.like(await client.request(begin, { id: 1 }), { resultCode: 1 })
})

test('when the rules change, connections that are no longer allowed are closed, and the others stay', async (t) => {
  const keys = { shop: { secret: 'a' }, till: { secret: 'b' } }
  const { from, admission, records, upstream } = await startWith(t, { keys, allow: [{ keys: ['shop', 'till'] }, {}] })
  const open = async (identity: { applicationId: string; extraData?: string }, resourceIds?: string) => {
    const client = await from()
    await client.request(tm(identity), { id: 1 })
    if (resourceIds) await client.request(rm(resourceIds, identity), { id: 1 })
    return client
  }
  const stays = await open({ applicationId: 'orders' }, 'db-orders')
  const leaves = await open({ applicationId: 'pay' })
  const serves = await open({ applicationId: 'orders' }, 'db-pay')
  const signs = await open({ applicationId: 'signs', extraData: signed('shop', 'a') })
  const changed = await open({ applicationId: 'signs', extraData: signed('till', 'b') })
  const allow = [
    { applications: ['orders'], resources: ['db-orders'] },
    { applications: ['signs'], keys: ['shop', 'till'] }
  ]
  t.throws(() => admission.change({ allow }), { message: /access key shop/ })
  t.throws(() => admission.change({ allow: [{ networks: ['x'] }] }), { message: /x is not an address/ })
  t.throws(() => admission.change({ allow, keys: { ...keys, shop: { variable: 'NO_SUCH_VARIABLE' } } }), {
    message: /no secret/
  })
  admission.change({ allow, keys: { ...keys, till: { secret: 'new' } } })
  await Promise.all([leaves.closed, serves.closed, changed.closed])
  t.true(records.every(({ reason }) => reason.startsWith('the rules have changed: ')))
  for (const client of [stays, signs]) t.like(await client.request(begin, { id: 1 }), { resultCode: 1 })
  t.is(upstream.requests.length, 2)
  t.like(await stays.request(rm('db-pay'), { id: 1 }), { identified: false })
})

test('an RM cannot serve the sagas of another application', async (t) => {
  const { from } = await startWith(t, { allow: [{ resources: ['db'] }] })
  const serves = async (name: string) =>
    (await (await from()).request(rm(`${name}#default_tx_group`), { id: 1 })).identified
  t.deepEqual([await serves('orders'), await serves('other')], [true, false])
})
