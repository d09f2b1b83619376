// Logins and encryption with workers: to the outside as with a single process, and no obstacle between the workers.

import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import type { IncomingMessage } from 'node:http'
import { request } from 'node:https'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { connect } from 'node:tls'
import { VERSION } from '../../../plugin/system/version.ts'
import { SeataClient } from '../../client/client.ts'
import { RawClient } from '../../client/raw.ts'
import { temporaryDirectory } from '../../support/directory.ts'
import { eventually } from '../../support/eventually.ts'
import { longTest } from '../../support/long-test.ts'
import { accessFile, bearer, PASSWORD, TOKENS } from '../security/access-files.ts'
import { rm, signed, tm } from '../security/clients/clients.ts'
import { createCertificate } from '../security/tls/certificates.ts'
import { WorkersProcess } from './servers.ts'

const WORKERS = 3

longTest('a login at one worker is valid at all, and a certificate of any kind does for them', async (t) => {
  // It signs itself and has no address, so no process could verify another one with it.
  const { cert, key } = createCertificate({ names: ['seata.example'] })
  const pem = join(temporaryDirectory(t), 'own.pem')
  writeFileSync(pem, cert + key)
  const options = ['--access', accessFile(t), '--tls', 'required', '--tls-cert', pem]
  const server = new WorkersProcess(t, WORKERS, 'memory:', options)
  const { port, httpPort } = await server.ready()
  const at = { host: '127.0.0.1', servername: 'seata.example', ca: cert }
  /** Each over a connection of its own, so one worker after the other answers. */
  const ask = async (path: string, headers = {}, body = '') => {
    const method = body === '' ? 'GET' : 'POST'
    const sent = request({ ...at, port: httpPort, path, method, headers, agent: false }).end(body)
    const [response] = (await once(sent, 'response')) as [IncomingMessage]
    return { status: response.statusCode, body: await text(response) }
  }
  const login = JSON.stringify({ username: 'vera', password: PASSWORD })
  const { body } = await ask('/api/v1/auth/login', { 'content-type': 'application/json' }, login)
  const { data: authorization } = JSON.parse(body) as { data: string }

  const socket = connect({ ...at, port })
  t.teardown(() => socket.destroy())
  await once(socket, 'secureConnect')
  const client = new SeataClient(socket, { port }).keepAlive()
  await client.registerTM()
  const { xid } = await client.begin('seen by all')
  for (let i = 0; i < 2 * WORKERS; i++) {
    t.is((await ask('/health/detail')).status, 401)
    for (const headers of [{ authorization }, bearer(TOKENS.viewer)]) {
      // On a busy machine, fragments may still be moving, and health says so.
      const isHealthy = async (path: string) => {
        const { status, body } = await ask(path, headers)
        t.is(JSON.parse(body).version, VERSION, body)
        return status === 200
      }
      await eventually(() => isHealthy('/health/detail'), 'the health of all workers')
      const clients = JSON.parse((await ask('/api/v1/clients', headers)).body)
      t.is(clients.items.length, 1)
      t.deepEqual(clients.unavailable, [])
      t.true((await ask('/api/v1/transactions', headers)).body.includes(xid))
      // A worker that answers late is left out of a page.
      const workers = async () => (await ask('/metrics', headers)).body.match(/^seata_gateway_connections\{/gm)?.length
      await eventually(async () => (await workers()) === WORKERS, 'the metrics of all workers')
      await eventually(() => isHealthy('/nodes/worker:1/health/detail'), 'the health of the first node')
      const drain = await ask(
        '/nodes/worker:1/members/worker:2/drain',
        { ...headers, 'content-type': 'application/json' },
        '{}'
      )
      t.is(drain.status, 403)
    }
  }
  t.is((await client.commit(xid)).resultCode, 1)
  t.is((await server.kill('SIGTERM')).code, 0)
})

longTest('an RM is admitted with the access key of its TM, whichever worker has its connection', async (t) => {
  const access = accessFile(t, 'clients: { allow: [{ keys: [shop] }], keys: { shop: { secret: secret } } }')
  const server = new WorkersProcess(t, 2, 'memory:', ['--access', access])
  const { port } = await server.ready()
  // Connections that follow each other usually reach different workers.
  for (const message of [tm({ extraData: signed('shop', 'secret') }), rm('db'), rm('db')]) {
    const client = await RawClient.connect(port)
    t.teardown(() => client.destroy())
    t.like(await client.request(message, { id: 1 }), { identified: true })
  }
})

longTest('on all addresses, discovery stays open, and names an address that clients can use', async (t) => {
  const server = new WorkersProcess(t, 2, 'memory:', ['--host', '0.0.0.0'])
  const { httpPort } = await server.ready()
  type Node = Record<'control' | 'transaction', { host: string; port: number }>
  const [node] = (await server.get<{ nodes: Node[] }>('/metadata/v1/cluster')).nodes
  t.deepEqual(node!.control, { host: node!.transaction.host, port: httpPort })
})
