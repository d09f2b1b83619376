// Requests through a gateway to the HTTP server of each node: `/nodes/<name>/…`, and the errors if a node cannot be reached.

import { once } from 'node:events'
import { createServer, type RequestListener, type Server } from 'node:http'
import type { AddressInfo } from 'node:net'
import test from 'ava'
import Fastify from 'fastify'
import { nodeProxy } from '../../../../plugin/admin/cluster/node-proxy.ts'
import type { TestContext } from '../../../support/context.ts'
import { addFeature } from '../../../support/feature.ts'
import { stopwatch } from '../../../support/measuring.ts'
import { passProxyTime } from '../../../support/request-timeouts.ts'

/** How long people would wait for a node that does not answer (ms). */
const QUICK_MS = 8_000

async function listen(t: TestContext, handler: RequestListener): Promise<{ server: Server; address: string }> {
  const server = createServer(handler).listen(0, '127.0.0.1')
  await once(server, 'listening')
  t.teardown(() => {
    server.closeAllConnections()
    server.close()
  })
  return { server, address: `127.0.0.1:${(server.address() as AddressInfo).port}` }
}

/** The HTTP server of a gateway in front of nodes at these addresses. */
async function start(t: TestContext, nodes: Readonly<Record<string, string>>, prefix = '') {
  const app = Fastify({ forceCloseConnections: true })
  addFeature(app, nodeProxy, { httpOf: (node) => nodes[node], key: '' }, prefix)
  const url = await app.listen({ host: '127.0.0.1', port: 0 })
  t.teardown(() => app.close())
  return async (path: string) => {
    const response = await fetch(`${url}${path}`)
    const { status, headers } = response
    return { status, headers, text: await response.text() }
  }
}

test('the answer of a node comes back unchanged: path, query, status, headers and body', async (t) => {
  const node = await listen(t, (request, response) => {
    response.writeHead(request.url === '/health' ? 503 : 200, { 'x-seen': `${request.method} ${request.url}` })
    response.end(`{"host":"${request.headers.host}"}`)
  })
  const get = await start(t, { n1: node.address })
  const detail = await get('/nodes/n1/health/detail?deep=1')
  t.is(detail.status, 200)
  t.is(detail.headers.get('x-seen'), 'GET /health/detail?deep=1')
  t.is(detail.text, `{"host":"${node.address}"}`)
  t.is((await get('/nodes/n1/health')).status, 503)
  for (const root of ['/nodes/n1', '/nodes/n1/']) t.is((await get(root)).headers.get('x-seen'), 'GET /')
})

test('each name leads to its own node, also under the prefix of the plugin', async (t) => {
  const [a, b] = [await listen(t, (_q, reply) => reply.end('a')), await listen(t, (_q, reply) => reply.end('b'))]
  const get = await start(t, { a: a.address, b: b.address }, '/tc')
  for (const name of ['a', 'b', 'a']) t.is((await get(`/tc/nodes/${name}/health`)).text, name)
  t.is((await get('/nodes/a/health')).status, 404)
})

test('headers that concern only the connection to the gateway do not reach the node', async (t) => {
  const node = await listen(t, (request, response) => response.end(JSON.stringify(request.headers)))
  const app = Fastify({ forceCloseConnections: true })
  addFeature(app, nodeProxy, { httpOf: () => node.address, key: '' })
  t.teardown(() => app.close())
  const headers = { expect: '100-continue', 'keep-alive': 'timeout=5', upgrade: 'h2c', 'x-mine': 'stays' }
  const { statusCode, json } = await app.inject({ url: '/nodes/n1/health', headers })
  t.is(statusCode, 200)
  const { expect, 'keep-alive': keepAlive, upgrade, 'x-mine': mine } = json()
  t.deepEqual([expect, keepAlive, upgrade, mine], [undefined, undefined, undefined, 'stays'])
})

test('an unknown node gets 404 and an explanation', async (t) => {
  const get = await start(t, {})
  for (const path of ['/nodes/n9/health/detail', '/nodes/n9']) {
    const { status, text } = await get(path)
    t.is(status, 404)
    t.deepEqual(JSON.parse(text), { error: 'there is no node n9 in the cluster' })
  }
})

test('no path leads elsewhere than to a node', async (t) => {
  const node = await listen(t, (request, response) => void response.end(request.url))
  const get = await start(t, { n1: node.address })
  for (const path of [
    '/nodes/127.0.0.1:80/x',
    '/nodes/n1%2F..%2Fn2/x',
    '/nodes/n1/%2e%2e/n2/x',
    '/nodes/%20/x',
    '/nodes//x'
  ]) {
    t.is((await get(path)).status, 404, path)
  }
  for (const path of ['/nodes/n1//elsewhere.example/x', '/nodes/n1/http://elsewhere.example/x']) {
    const { status, text } = await get(path)
    t.true(status === 400 || text.startsWith('/'), `${path}: ${status} ${text}`)
  }
})

test('a node that is down gets 502 at once, with the name of the node and no internal details', async (t) => {
  const node = await listen(t, (_request, response) => void response.end())
  // The gateway listens before, or it could get the same port.
  const get = await start(t, { n1: node.address })
  node.server.close()
  await once(node.server, 'close')
  const within = stopwatch(t)
  const { status, text } = await get('/nodes/n1/health/detail')
  t.is(status, 502)
  t.deepEqual(JSON.parse(text), { error: 'node n1 does not answer' })
  within(QUICK_MS)
})

test('a node that breaks off gets 502', async (t) => {
  const node = await listen(t, (request) => request.socket.destroy())
  const { status, text } = await (await start(t, { n1: node.address }))('/nodes/n1/health/detail')
  t.is(status, 502)
  t.deepEqual(JSON.parse(text), { error: 'node n1 does not answer' })
})

test.serial('a node that accepts the connection and does not answer gets 504 after a few seconds', async (t) => {
  const skipped = QUICK_MS / 2
  const node = await listen(t, () => passProxyTime(skipped))
  const within = stopwatch(t)
  const { status, text } = await (await start(t, { n1: node.address }))('/nodes/n1/health/detail')
  t.is(status, 504)
  t.deepEqual(JSON.parse(text), { error: 'node n1 does not answer' })
  within(QUICK_MS - skipped)
})
