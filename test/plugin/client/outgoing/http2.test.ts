// Calls over HTTP/2 to a service that ends its connection while they are under way.
import { once } from 'node:events'
import { constants, createSecureServer, type ServerHttp2Stream } from 'node:http2'
import type { AddressInfo } from 'node:net'
import { text } from 'node:stream/consumers'
import test, { type ExecutionContext } from 'ava'
import { Agent, fetch, RetryAgent } from 'undici'
import { createClient } from '../../../../plugin/client/index.ts'
import { bufferIfReady, MAX_KEPT_BODY_BYTES } from '../../../../plugin/client/outgoing/http2.ts'
import { silentLog } from '../../../support/log.ts'
import { createCertificate } from '../../security/tls/certificates.ts'
import { sharedCoordinator } from '../routes/service.ts'

const server = sharedCoordinator()
const { cert, key } = createCertificate()
const RETRY = { methods: ['GET', 'POST'], errorCodes: ['UND_ERR_SOCKET', 'UND_ERR_INFO', 'ERR_HTTP2_STREAM_ERROR'] }

/** The service speaks only HTTP/2. It answers each request with its body, but gives the second one to `disturb`. */
async function start(t: ExecutionContext, disturb: (stream: ServerHttp2Stream, first: number) => void) {
  const ids: number[] = []
  const service = createSecureServer({ cert, key }).on('stream', (stream: ServerHttp2Stream) => {
    stream.on('error', () => {})
    if (ids.push(stream.id!) === 2) return disturb(stream, ids[0]!)
    text(stream).then(
      (body) => stream.respond() ?? stream.end(body),
      () => {}
    )
  })
  await once(service.listen(0, '127.0.0.1'), 'listening')
  const origin = `https://127.0.0.1:${(service.address() as AddressInfo).port}`
  const seata = await createClient({
    servers: [server()],
    applicationId: 'a',
    propagateTo: [origin],
    logger: silentLog
  })
  const agent = new Agent({ allowH2: true, connect: { ca: cert }, connections: 1 })
  t.teardown(() => Promise.all([seata.close(), agent.destroy(), service.close()]).then(() => {}))
  // By itself, undici repeats only the calls that the service has not read.
  const dispatcher = new RetryAgent(agent, { ...RETRY, minTimeout: 1 } as never).compose(seata.interceptor)
  const call = async (body?: string) =>
    (await fetch(origin, { dispatcher, method: body ? 'POST' : 'GET', body })).text()
  await call()
  return (body?: string) => seata.transaction({}, () => call(body))
}

const goAwayBefore = ({ session }: ServerHttp2Stream, first: number) => session!.goaway(0, first)

test.serial('a call commits if it is sent again because the service has not read it', async (t) => {
  t.is(await (await start(t, goAwayBefore))(), '')
  t.is(await (await start(t, (stream) => stream.close(constants.NGHTTP2_REFUSED_STREAM)))(), '')
})

test.serial('a body can be sent again, up to a limit', async (t) => {
  const body = 'x'.repeat(MAX_KEPT_BODY_BYTES)
  t.true((await (await start(t, goAwayBefore))(body)) === body)
  await t.throwsAsync((await start(t, goAwayBefore))(`${body}x`), { message: 'fetch failed' })
})

test('a body that is slow or too long is passed on whole, without waiting for its end', async (t) => {
  const rest = Promise.withResolvers<string>()
  async function* bodyOf(...parts: (string | Promise<string>)[]) {
    for (const part of parts) yield Buffer.from(await part)
  }
  t.deepEqual(await bufferIfReady(bodyOf('a', 'b')), Buffer.from('ab'))
  const long = 'x'.repeat(MAX_KEPT_BODY_BYTES)
  const bodies = await Promise.all([bodyOf('a', rest.promise, 'c'), bodyOf(long, 'y', 'z')].map(bufferIfReady))
  t.false(bodies.some(Buffer.isBuffer))
  rest.resolve('b')
  t.deepEqual(await Promise.all(bodies.map((body) => text(body as never))), ['abc', `${long}yz`])
})

test('a call rolls back if it is sent again although the service may have read it', async (t) => {
  for (const disturb of [
    ({ session, id }: ServerHttp2Stream) => {
      session!.goaway(0, id)
      session!.destroy()
    },
    (stream: ServerHttp2Stream) => stream.close(constants.NGHTTP2_INTERNAL_ERROR)
  ])
    await t.throwsAsync((await start(t, disturb))(), { code: 'SEATA_ROLLED_BACK', message: /again/ })
})
