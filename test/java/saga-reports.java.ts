// The transaction manager of the examples in Seata's real saga engine, behind a proxy that loses or refuses requests.
import { once } from 'node:events'
import { connect, createServer, type Socket } from 'node:net'
import test, { type ExecutionContext } from 'ava'
import { Writer } from '../../tc-core/base/bytes.ts'
import type { AnswerCode } from '../../tc-core/base/errors.ts'
import { failedResult } from '../../tc-core/wire/failed-result.ts'
import { FrameReader, type Header, writeFrame } from '../../tc-core/wire/frame.ts'
import { GlobalStatus, MessageType } from '../../tc-core/wire/messages/codes.ts'
import * as m from '../../tc-core/wire/messages/index.ts'
import { parseVersion } from '../../tc-core/wire/messages/version.ts'
import { buildProgram } from '../drill/java-programs.ts'
import { bodyOf } from '../gateway/fake-upstream.ts'
import { ALL_VERSIONS } from '../interop/rounds.ts'
import { startApp } from '../support/app.ts'
import { eventually } from '../support/eventually.ts'
import { longTest, longUnless } from '../support/long-test.ts'
import { freePort } from '../support/ports.ts'
import { Dialogue } from './java-client.ts'

const VERSION = '2.6.0'
const FLAGS = ['-Dtransport.rpcTmRequestTimeout=4000', '-Dtransport.enableClientBatchSendRequest=false']

/** `drop` loses the message, `close` also its connection, and an error code answers it. */
type Fault = [message: { code: number }, fate: 'drop' | 'close' | AnswerCode]

/** Each of its `faults` happens once, in their order. */
async function startProxy(t: ExecutionContext, port: number) {
  const faults: Fault[] = []
  const send = (to: Socket, header: Header, body: Buffer) => {
    const frame = new Writer()
    writeFrame(frame, header, body)
    to.write(frame.written)
  }
  const relay = (from: Socket, to: Socket) => {
    const frames = new FrameReader(
      (frame) => {
        const body = frame.bytes.subarray(frame.bodyStart, frame.bodyEnd)
        if (body.length === 0 || body.readUInt16BE(0) !== faults[0]?.[0].code) return send(to, frame, body)
        const [{ code }, fate] = faults.shift()!
        if (fate === 'close') from.destroy()
        else if (fate !== 'drop')
          send(
            from,
            { ...frame, messageType: MessageType.Response },
            bodyOf({ ...failedResult(code, parseVersion(VERSION), fate, [1]) })
          )
      },
      () => {}
    )
    from.on('data', (chunk: Buffer) => frames.push(chunk))
    from.on('error', () => {}).on('close', () => to.destroy())
  }
  const clients: Socket[] = []
  const server = createServer((client) => {
    clients.push(client)
    const coordinator = connect(port, '127.0.0.1')
    relay(client, coordinator)
    relay(coordinator, client)
  })
  // The port is kept over a restart.
  const ownPort = await freePort()
  const listen = () => server.listen(ownPort, '127.0.0.1')
  t.teardown(() => void server.close())
  await once(listen(), 'listening')
  /** Returns a function that starts the proxy again. */
  function stop(): () => void {
    server.close()
    for (const client of clients) client.destroy()
    return listen
  }
  return { faults, stop, address: `127.0.0.1:${ownPort}` }
}

async function startShop(t: ExecutionContext, repeats: boolean, ...flags: string[]) {
  const program = await buildProgram(t, VERSION, 'Saga')
  const { port, client } = await startApp(t)
  const { faults, address } = await startProxy(t, port)
  const java = new Dialogue('java', [
    ...FLAGS,
    ...flags,
    ...program('file', address, repeats),
    'shop',
    '0',
    '0',
    '1800000'
  ])
  t.teardown(() => java.child.kill('SIGKILL'))
  let n = 1
  const last = (field: string) => java.lines.findLast((line) => line.startsWith(`call ${n} ${field} `))!.split(' ')[3]!
  return {
    async order(...planned: Fault[]): Promise<string> {
      faults.push(...planned)
      const told = await java.ask(`${(n += 3)}`)
      t.deepEqual(faults, [], told)
      return told
    },
    /** Does to the last order what its timeout would, and returns its status and its row. */
    async expire(): Promise<unknown[]> {
      const tm = await client()
      await tm.registerTM()
      const { globalStatus } = await tm.rollback(last('xid'))
      // The answer to a further order comes after all output about this one.
      await java.ask(`${n + 1}`)
      return [globalStatus, last('row')]
    }
  }
}

test.serial('a successful saga stays so if a request or an answer is lost, and refusals are passed on', async (t) => {
  const shop = await startShop(t, true)
  const losses: Fault[][] = [
    [[m.GlobalReport, 'drop']],
    [[m.GlobalReport, 'close']],
    // The second fault shows that the report is sent again.
    [
      [m.GlobalReportResult, 'close'],
      [m.GlobalReport, 'SEATA_UNAVAILABLE']
    ],
    [[m.GlobalReport, 'SEATA_STORE_UNAVAILABLE']],
    [
      [m.GlobalBegin, 'close'],
      [m.GlobalBeginResult, 'close'],
      [m.GlobalBegin, 'SEATA_SHUTTING_DOWN'],
      [m.GlobalBegin, 'SEATA_UNAVAILABLE'],
      [m.GlobalBegin, 'SEATA_STORE_UNAVAILABLE']
    ]
  ]
  for (const faults of losses) {
    t.is(await shop.order(...faults), 'ok')
    t.deepEqual(await shop.expire(), [GlobalStatus.Committed, 'commit'])
  }
  // A second attempt would succeed.
  for (const code of ['SEATA_RATE_LIMITED', 'SEATA_OVERLOADED', 'SEATA_RM_BEHIND'] as const)
    t.regex(await shop.order([m.GlobalBegin, code]), /BeginFailure/)
  t.regex(await shop.order([m.GlobalReport, 'SEATA_OTHER_APPLICATION']), /not confirmed.*another application/)
  t.regex(await shop.order([m.GlobalBegin, 'close'], [m.RegisterTM, 'SEATA_CLIENT_REFUSED']), /registration is refused/)
})

for (const version of [VERSION, '1.8.0', '1.6.1'])
  longUnless(version === VERSION)(
    `limit: with Java ${version}, few begins wait, also while all addresses refuse`,
    async (t) => {
      const program = await buildProgram(t, version, 'Begins')
      const { port } = await startApp(t)
      const { faults, address, stop } = await startProxy(t, port)
      // The first address refuses connections all the time.
      const addresses = `127.0.0.1:${await freePort()};${address}`
      const limits = ['-DrepeatingTransactionManager.maxBegins=2', '-DrepeatingTransactionManager.beginMs=3600000']
      const java = new Dialogue('java', [...FLAGS, ...limits, ...program('file', addresses, true)])
      t.teardown(() => java.child.kill('SIGKILL'))
      const ended = () => java.lines.filter((line) => line.startsWith('ended '))
      async function nextEnds(count: number): Promise<string[]> {
        await eventually(() => ended().length >= count, `the end of ${count} transactions`)
        return java.lines.splice(0).filter((line) => line.startsWith('ended '))
      }

      // The second round shows that the places are given back.
      for (let round = 0; round < 2; round++) {
        faults.push(...Array<Fault>(10_000).fill([m.GlobalBegin, 'SEATA_UNAVAILABLE']))
        await java.ask('5')
        t.deepEqual(await nextEnds(3), Array(3).fill('ended error'))
        faults.length = 0
        t.deepEqual(await nextEnds(2), Array(2).fill('ended success'))
      }
      const resume = stop()
      await java.ask('5')
      t.deepEqual(await nextEnds(3), Array(3).fill('ended error'))
      resume()
      t.deepEqual(await nextEnds(2), Array(2).fill('ended success'))
    }
  )

longTest('limit: a saga whose report is never confirmed is not returned as successful', async (t) => {
  const shop = await startShop(t, true, '-DrepeatingTransactionManager.reportMs=0')
  t.regex(await shop.order([m.GlobalReport, 'drop']), /not confirmed: RPC timeout/)
})

longTest('without the class, a saga whose report is lost or fails is returned as successful, and undone', async (t) => {
  const shop = await startShop(t, false)
  for (const fate of ['drop', 'SEATA_STORE_UNAVAILABLE'] as const) {
    t.is(await shop.order([m.GlobalReport, fate]), 'ok')
    t.deepEqual(await shop.expire(), [GlobalStatus.Rollbacked, 'rollback'])
  }
})

for (const version of ALL_VERSIONS)
  longTest(`Java ${version} loads the class, and repeats a begin`, async (t) => {
    const program = await buildProgram(t, version, 'Order')
    const { faults, address } = await startProxy(t, (await startApp(t)).port)
    const java = new Dialogue('java', [...FLAGS, ...program('file', address, true)])
    t.teardown(() => java.child.kill('SIGKILL'))
    faults.push([m.GlobalBegin, 'close'])
    t.is(await java.ask('600000 0'), 'success')
    t.deepEqual(faults, [])
  })
