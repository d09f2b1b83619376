// How long the commands wait for a node, and what they say if it does not answer.

import { once } from 'node:events'
import { createServer, type RequestListener } from 'node:http'
import type { AddressInfo } from 'node:net'
import test, { type ExecutionContext } from 'ava'
import Fastify from 'fastify'
import { nodeProxy } from '../../../../plugin/admin/cluster/node-proxy.ts'
import { NodeClient } from '../../../../plugin/commands/operate/node-client.ts'
import { eventually } from '../../../support/eventually.ts'
import { addFeature } from '../../../support/feature.ts'
import { passProxyTime, replaceRequestClock } from '../../../support/request-timeouts.ts'

/** Starts a node, and returns one client that calls it directly and one that calls it through a gateway. */
async function clientsOf(t: ExecutionContext, answer: RequestListener) {
  const node = createServer((request, response) =>
    request.url === '/health/detail' ? response.end('{}') : answer(request, response)
  ).listen(0, '127.0.0.1')
  await once(node, 'listening')
  t.teardown(() => node.close().closeAllConnections())
  const address = `127.0.0.1:${(node.address() as AddressInfo).port}`
  const gateway = Fastify({ forceCloseConnections: true })
  gateway.get('/health/detail', () => ({ nodes: [{ node: 'n1', up: true }] }))
  addFeature(gateway, nodeProxy, { httpOf: () => address, key: '' })
  t.teardown(() => gateway.close())
  return [address, await gateway.listen({ host: '127.0.0.1', port: 0 })].map(
    (at) => new NodeClient(at, { token: 'token' })
  )
}

test.serial(
  'a change that takes longer than a read may take still gets its answer, also through a gateway',
  async (t) => {
    const clock = replaceRequestClock(t)
    let reads = 0
    const held: (() => void)[] = []
    const bothHeld = Promise.withResolvers<void>()
    const clients = await clientsOf(t, ({ method }, response) => {
      if (method !== 'POST') return void reads++
      if (held.push(() => response.writeHead(409).end('{"error":"etcd needs n2"}')) === 2) bothHeld.resolve()
    })

    const changes = clients.map((client) =>
      client.post('/members/n2/leave', {}, 'leave').catch(({ message }) => message)
    )
    await bothHeld.promise
    const [direct, forwarded] = clients.map((client) =>
      t.throwsAsync(client.get('/cluster', 'show'), { message: /not answer/ })
    )
    await eventually(() => reads === 2, 'both reads')
    passProxyTime(5_000)
    await forwarded
    clock.pass(5_000)
    await direct
    for (const answer of held) answer()
    t.deepEqual(await Promise.all(changes), ['etcd needs n2', 'etcd needs n2'])
  }
)

test('if the answer to a change is lost, the error says that it may still be made; that of a read does not', async (t) => {
  for (const client of await clientsOf(t, ({ socket }) => socket.destroy())) {
    await t.throwsAsync(client.post('/members/n2/leave', {}, 'leave'), {
      message: /does not answer.*\. The change may still be made/
    })
    await t.throwsAsync(client.get('/cluster', 'show'), { message: /does not answer(?!.*change)/ })
  }
})
