// With whom a process of the cluster agrees to talk.
import { once } from 'node:events'
import { type AddressInfo, createServer, type Server, type Socket } from 'node:net'
import { mock } from 'node:test'
import { createServer as createTlsServer } from 'node:tls'
import test, { type ExecutionContext } from 'ava'
import { Dialler } from '../../../../plugin/security/tls/dialler.ts'
import { readIdentity } from '../../../../plugin/security/tls/identity.ts'
import { silentLog } from '../../../support/log.ts'
import { createCertificate } from './certificates.ts'

const authority = createCertificate({ name: 'authority', names: [], isAuthority: true })
const own = createCertificate({ names: ['cluster', 'localhost'], by: authority })
const identity = readIdentity(Buffer.from(own.cert), Buffer.from(own.key), Buffer.from(authority.cert))

async function dial(t: ExecutionContext, server: Server, plain: boolean): Promise<string | undefined> {
  server.on('connection', (socket: Socket) => {
    socket.on('error', () => {})
    t.teardown(() => socket.destroy())
  })
  t.teardown(() => server.close())
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const address = { host: '127.0.0.1', port: (server.address() as AddressInfo).port }
  return new Promise((resolve) => {
    // The time limit of this call must not expire on a busy machine.
    const timer = mock.method(globalThis, 'setTimeout', () => ({ unref() {} }))
    new Dialler({ identity: () => identity, plain, logger: silentLog }).dial(address, (...[error, socket]) => {
      socket?.destroy()
      resolve(error ? error.code : 'connected')
    })
    timer.mock.restore()
  })
}

test('the other end needs a certificate for its address or for one of our names, but localhost is none', async (t) => {
  const to = (name: string) => {
    const { cert, key } = createCertificate({ names: [name], by: authority })
    return dial(t, createTlsServer({ cert, key }), true)
  }
  t.deepEqual(
    [await to('127.0.0.1'), await to('cluster'), await to('localhost')],
    ['connected', 'connected', 'ERR_TLS_CERT_ALTNAME_INVALID']
  )
})

test('if encryption is required, a plain answer leads to no plain connection', async (t) => {
  const server = createServer((socket) => socket.write('HTTP/1.1 400 Bad Request\r\n\r\n'))
  t.is(await dial(t, server, false), 'ERR_SSL_WRONG_VERSION_NUMBER')
})
