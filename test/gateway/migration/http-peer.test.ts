// Questions to gateways and nodes over HTTP: what proves that a gateway has ended, and which reason an operator sees.
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import test, { type ExecutionContext } from 'ava'
import Fastify from 'fastify'
import { HttpPeer } from '../../../gateway/migration/http-peer.ts'
import { GatewayGone } from '../../../gateway/migration/mover.ts'
import { NodeRecord } from '../../../gateway/migration/node-record.ts'
import { NO_CHANGE } from '../../../tc-core/link/group-state.ts'
import { freePort } from '../../support/ports.ts'

async function serve(t: ExecutionContext, status: number): Promise<string> {
  const server = createServer((_, response) => response.writeHead(status).end('{"seen":[]}'))
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
  t.teardown(() => server.close())
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`
}

/** An address where nobody listens any more. */
async function ended(): Promise<string> {
  return `http://127.0.0.1:${await freePort()}`
}

test('the reason of a node that cannot write the record is passed on', async (t) => {
  const app = Fastify()
  t.teardown(() => app.close())
  app.post('/groups/change', () => Promise.reject(new Error('the store does not answer')))
  const http = new URL(await app.listen({ port: 0, host: '127.0.0.1' })).host
  await t.throwsAsync(new NodeRecord(() => [{ http, leads: true }], '').change(NO_CHANGE), {
    message: `the node at ${http} fails: the store does not answer`
  })
})

const peer = (url: string, localUrl: string, network = 'here') =>
  new HttpPeer({ id: 'g', name: 'g', url, localUrl, network }, '', 'here')

test('a gateway that listens only locally, or behind another address, is alive', async (t) => {
  const [alive, closed] = [await serve(t, 200), await ended()]
  t.deepEqual(await peer(closed, alive).survey(), { seen: [] } as never)
  // Only processes on the same interfaces know that nobody else can be there.
  for (const network of ['there', '']) {
    const error = await t.throwsAsync(peer(closed, alive, network).survey())
    t.false(error instanceof GatewayGone, network)
    t.regex(error.message, /ECONNREFUSED/)
  }
})

test('a gateway has ended if nobody, or another process, listens at its place', async (t) => {
  const [alive, other, closed] = [await serve(t, 200), await serve(t, 410), await ended()]
  await t.throwsAsync(peer(alive, closed).survey(), { instanceOf: GatewayGone })
  await t.throwsAsync(peer(alive, other).survey(), { instanceOf: GatewayGone })
  const error = await t.throwsAsync(peer(other, other, 'there').survey())
  t.false(error instanceof GatewayGone, 'a load balancer may have chosen another gateway')
})

test('a gateway on another machine is asked where it listens, if its advertised address misses it', async (t) => {
  const direct = new URL(await serve(t, 200)).host
  for (const url of [await serve(t, 410), await ended()]) {
    const far = new HttpPeer({ id: 'g', name: 'g', url, localUrl: '', network: 'there' }, '', 'here', direct)
    t.deepEqual(await far.survey(), { seen: [] } as never)
  }
})
