// Rules for clients by certificate, with the whole product.
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { connect } from 'node:tls'
import { credentials } from '@grpc/grpc-js'
import { grpcChannel } from '../../../client/grpc.ts'
import { RawClient } from '../../../client/raw.ts'
import { startApp } from '../../../support/app.ts'
import { temporaryDirectory } from '../../../support/directory.ts'
import { slowTest } from '../../../support/slow-test.ts'
import { createCertificate } from '../tls/certificates.ts'
import { tm } from './clients.ts'

slowTest('a rule can ask for a certificate with a name', async (t) => {
  const folder = temporaryDirectory(t)
  const file = (name: string, text: string) => {
    writeFileSync(join(folder, name), text)
    return join(folder, name)
  }
  const authority = createCertificate({ name: 'authority', names: [] })
  const server = createCertificate({ name: 'server', by: authority })
  const { port } = await startApp(t, {
    tlsCert: file('cert.pem', server.cert),
    tlsKey: file('key.pem', server.key),
    tlsCa: file('ca.pem', authority.cert),
    access: file('access.yml', 'clients: { allow: [{ certificates: [orders, "*.orders.example"] }] }')
  })
  const register = async (identity: { cert?: string; key?: string }) => {
    const socket = connect({ port, host: '127.0.0.1', ca: authority.cert, ...identity })
    t.teardown(() => socket.destroy())
    await once(socket, 'secureConnect')
    return (await new RawClient(socket, {}).request(tm(), { id: 1 })).identified
  }
  t.true(await register(createCertificate({ name: 'orders', names: [], by: authority })))
  t.true(await register(createCertificate({ name: 'x', names: ['a.orders.example'], by: authority })))
  t.false(await register(createCertificate({ name: 'pay', names: ['orders.example'], by: authority })))
  t.false(await register(createCertificate({ name: 'orders', names: [] })))
  t.false(await register({}))
  for (const [name, identified] of [
    ['orders', true],
    ['pay', false]
  ] as const) {
    const { key, cert } = createCertificate({ name, names: [], by: authority })
    const security = credentials.createSsl(Buffer.from(authority.cert), Buffer.from(key), Buffer.from(cert))
    t.like(await grpcChannel(t, port, security).client().request(tm()), { identified }, 'over gRPC')
  }
  for (const [ALPNProtocols, chosen] of [
    [['h2'], 'h2'],
    [['h2', 'http/1.1'], 'http/1.1']
  ] as const) {
    const socket = connect({ port, host: '127.0.0.1', ca: authority.cert, ALPNProtocols: [...ALPNProtocols] })
    t.teardown(() => socket.destroy())
    await once(socket, 'secureConnect')
    t.is(socket.alpnProtocol, chosen)
  }
  const plain = await RawClient.connect(port)
  t.teardown(() => plain.destroy())
  t.like(await plain.request(tm(), { id: 1 }), { identified: false })
})
