// Transactions over gRPC: with @grpc/grpc-js, with the flaws of Java, and with the recorded bytes of real clients.
import { once } from 'node:events'
import { connect } from 'node:net'
import { gunzipSync, gzipSync } from 'node:zlib'
import { status } from '@grpc/grpc-js'
import test from 'ava'
import type { ClientView } from '../../../../gateway/operations/operations.ts'
import { BranchStatus, BranchType, GlobalStatus, MessageType } from '../../../../tc-core/wire/messages/codes.ts'
import { BranchReport, RegisterTM } from '../../../../tc-core/wire/messages/index.ts'
import type { SeataClient } from '../../../client/client.ts'
import { anyOf, envelopesIn, grpcChannel, javaOverGrpc, messageIn } from '../../../client/grpc.ts'
import { identity } from '../../../client/raw.ts'
import { grpcCaptures } from '../../../golden/grpc.ts'
import { startApp } from '../../../support/app.ts'
import { eventually, turns } from '../../../support/eventually.ts'
import { slowTest } from '../../../support/slow-test.ts'
import { bodyOf, start } from '../../fake-upstream.ts'

const { TCC } = BranchType
const JAVA_LIMIT = 16_128
/** With invalid headers, and with valid ones. */
const JAVAS = ['2.6.0', '2.8.0'] as const

/** The kind of each call that the RM gets, and the size of its data. */
function callsOf(rm: SeataClient): string[] {
  const calls: string[] = []
  const confirm = rm.onBranch
  rm.onBranch = (call, kind) => {
    calls.push(`${kind} ${call.applicationData.length}`)
    return confirm(call, kind)
  }
  return calls
}

test("clients over gRPC and TCP finish each other's transactions, and are listed with their transport", async (t) => {
  const { app, port, client } = await startApp(t)
  const [grpc, tcp] = [grpcChannel(t, port).client(), await client()]
  await Promise.all([grpc.registerRM('a'), tcp.registerRM('b')])
  const calls = [callsOf(grpc), callsOf(tcp)]
  const [first, second] = [(await grpc.begin()).xid, (await tcp.begin()).xid]
  for (const xid of [first, second]) {
    await grpc.register(xid, 'a', TCC, '', 'x'.repeat(60_000))
    await tcp.register(xid, 'b', TCC)
  }
  t.like(await tcp.commit(first), { globalStatus: GlobalStatus.Committed })
  t.like(await grpc.rollback(second), { globalStatus: GlobalStatus.Rollbacked })
  t.deepEqual(calls, [
    ['commit 60000', 'rollback 60000'],
    ['commit 0', 'rollback 0']
  ])
  const { items } = (await app.inject('/api/v1/clients')).json<{ items: ClientView[] }>()
  t.deepEqual(items.map(({ resources, transport }) => `${resources} ${transport}`).sort(), ['a gRPC', 'b TCP'])
})

test('two RMs of one application on the same connection each get their calls', async (t) => {
  const channel = grpcChannel(t, (await startApp(t)).port)
  const [a, b] = [channel.client(), channel.client()]
  await Promise.all([a.registerRM('a'), b.registerRM('b')])
  const calls = [callsOf(a), callsOf(b)]
  const { xid } = await a.begin()
  await Promise.all([a.register(xid, 'a', TCC), b.register(xid, 'b', TCC)])
  await a.rollback(xid)
  t.deepEqual(calls, [['rollback 0'], ['rollback 0']])
})

test('a client that has ended its side still gets its answers, and then the status OK', async (t) => {
  const client = grpcChannel(t, (await startApp(t)).port).client()
  await client.registerTM()
  const begun = client.begin()
  await turns(1)
  client.call.end()
  t.like(await begun, { resultCode: 1 })
  t.like(await client.ended, { code: status.OK })
})

test("Seata's compressors work, and a body that cannot be read gets an error in protobuf", async (t) => {
  const { call } = grpcChannel(t, (await start(t)).port).stream()
  const ask = async (compressor: string, body: Buffer) => {
    call.write({ id: 1, headMap: { 'compress-type': compressor }, body })
    return (await once(call, 'data'))[0]
  }
  const registration = anyOf({ type: RegisterTM.code, ...identity('2.6.0') })
  const { headMap, body } = await ask('1', gzipSync(registration))
  t.like(headMap, { 'codec-type': '40', 'compress-type': '1' })
  t.like(messageIn(gunzipSync(body)), { identified: true })
  t.regex(messageIn((await ask('1', registration)).body).msg, /cannot read the message/)
  t.regex(messageIn((await ask('0', Buffer.from('nonsense'))).body).msg, /cannot read the message/)
  t.regex(messageIn((await ask('99', registration)).body).msg, /compressor 99 is not supported/)
})

for (const version of JAVAS)
  slowTest(
    `Java ${version} gets each call in one frame, also when many are due at once and fill its window`,
    async (t) => {
      const java = javaOverGrpc(t, (await startApp(t)).port, version)
      await java.registerRM('a')
      const calls = callsOf(java)
      const xids: string[] = []
      for (let i = 0; i < 30; i++) {
        const { xid } = await java.begin()
        await java.register(xid, 'a', TCC, '', 'x'.repeat(JAVA_LIMIT - xid.length - 1 - 500 * i))
        xids.push(xid)
      }
      await Promise.all(xids.map((xid) => java.rollback(xid)))
      t.is(new Set(calls).size, 30)
    }
  )

slowTest('many streams of one connection get small and large calls at once, and none stalls', async (t) => {
  const channel = grpcChannel(t, (await startApp(t)).port)
  const work = async (i: number) => {
    const rm = channel.client({ applicationId: `app${i}` })
    await rm.registerRM('a')
    const xids = await Promise.all([1, 2, 3].map(async () => (await rm.begin()).xid))
    for (const xid of xids) await rm.register(xid, 'a', TCC, '', 'x'.repeat(9_000 + 2_000 * i))
    return () => xids.map(async (xid) => (await rm.rollback(xid)).globalStatus)
  }
  const ends = await Promise.all(Array.from({ length: 16 }, (_, i) => work(i)))
  t.deepEqual(new Set(await Promise.all(ends.flatMap((end) => end()))), new Set([GlobalStatus.Rollbacked]))
})

for (const version of JAVAS)
  test(`Java ${version} may neither register nor report more data than it can read`, async (t) => {
    const java = javaOverGrpc(t, (await startApp(t)).port, version)
    await java.registerRM('stock')
    const calls = callsOf(java)
    const { xid } = await java.begin()
    const applicationData = `${'x'.repeat(JAVA_LIMIT - xid.length - 'stock'.length - 1)}é`
    const refusal = /16129 bytes are above the limit of 16128 that Java can read over gRPC/
    t.regex((await java.register(xid, 'stock', TCC, '', applicationData)).msg, refusal)
    const { branchId } = await java.register(xid, 'stock', TCC, '', 'small')
    const report = { type: BranchReport.code, xid, branchId, branchStatus: BranchStatus.Registered, applicationData }
    t.regex((await java.request<{ type: number; msg: string }>(report)).msg, refusal)
    t.like(await java.rollback(xid), { globalStatus: GlobalStatus.Rollbacked })
    t.deepEqual(calls, ['rollback 5'])
  })

test('the large branch of a TCP client that is gone waits for an RM that can read it', async (t) => {
  const { app, port, client } = await startApp(t, { retryPeriod: 20 })
  const [java, gone] = [javaOverGrpc(t, port), await client()]
  await Promise.all([java.registerRM('a'), gone.registerRM('a')])
  const { xid } = await java.begin()
  await gone.register(xid, 'a', TCC, '', 'x'.repeat(20_000))
  gone.close()
  await eventually(async () => (await app.inject('/api/v1/clients')).json().items.length === 1)
  t.like(await java.rollback(xid), { globalStatus: GlobalStatus.RollbackRetrying })
  const next = await client()
  const calls = callsOf(next)
  await next.registerRM('a')
  await eventually(() => calls.length > 0)
  t.deepEqual(calls, ['rollback 20000'])
})

test('Java sends nothing if its handler fails, so only its calls count as failed after their timeout', async (t) => {
  const { port, gateway, clock } = await start(t)
  const outcomes: string[] = []
  const call = {
    kind: 'rollback',
    xid: 'x',
    branchId: 1n,
    branchType: TCC,
    applicationData: '',
    timeout: 1_000
  } as const
  for (const [resourceId, rm] of Object.entries({
    java: javaOverGrpc(t, port),
    next: javaOverGrpc(t, port, '2.8.0'),
    other: grpcChannel(t, port).client()
  })) {
    rm.onBranch = () => 'silent'
    await rm.registerRM(resourceId)
    gateway.call(
      { ...call, id: 1, resourceId, clientId: '', anyApplication: true },
      (outcome) => void outcomes.push(`${resourceId} ${outcome}`)
    )
  }
  clock.pass(2_000)
  t.deepEqual(outcomes, ['java no-answer', 'next no-answer'])
})

test('a long error is cut, so that Java can read it', async (t) => {
  const { port, upstream } = await start(t)
  upstream.on = (request) => request.answer(bodyOf({ type: 2, resultCode: 0, msg: '行'.repeat(10_000) }))
  const java = javaOverGrpc(t, port)
  await java.registerTM()
  t.is((await java.begin()).msg, '行'.repeat(4_000))
})

for (const name of ['seata-go', 'java-2.6.0'] as const)
  test(`each recorded request of ${name} is answered, even if the connection begins byte by byte`, async (t) => {
    const { port, upstream } = await start(t)
    upstream.on = (request) => {
      const type = request.bytes.readUInt16BE(request.start) + 1
      request.answer(bodyOf({ type, resultCode: 1, globalStatus: GlobalStatus.Committed }))
    }
    const answersIn = (chunks: readonly Buffer[]) =>
      envelopesIn(Buffer.concat(chunks))
        .filter(({ messageType }) => messageType === MessageType.Response)
        .map(({ id, body }) => `${id} ${messageIn(body).type}`)
    for (const { client, server } of grpcCaptures(name)) {
      const received: Buffer[] = []
      const socket = connect({ port, host: '127.0.0.1', noDelay: true }).on('data', (chunk: Buffer) =>
        received.push(chunk)
      )
      t.teardown(() => socket.destroy())
      for (const byte of client[0]!) {
        socket.write(Buffer.of(byte))
        await turns(2)
      }
      await eventually(() => received.length > 0)
      socket.write(Buffer.concat(client.slice(1)))
      const expected = answersIn(server)
      await eventually(() => answersIn(received).length >= expected.length)
      t.deepEqual(answersIn(received).sort(), expected.sort())
    }
  })
