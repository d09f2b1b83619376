// Registering at Eureka. test/kv has the same with a real one.
import test from 'ava'
import { openEureka } from '../../../../gateway/discovery/registry/eureka.ts'
import { HttpRegistry, open } from './http-registry.ts'

test('registers as an instance of the cluster, renews it, and comes back when Eureka has forgotten it', async (t) => {
  let isKnown = false
  const server = await HttpRegistry.start(t, ({ method }) => {
    if (method === 'POST') isKnown = true
    if (method === 'GET') return { json: { instance: { status: 'UP' } } }
    return method === 'PUT' && !isKnown ? 404 : method === 'POST' ? 204 : 200
  })
  const registry = open(`eureka://me:a%3Ab@127.0.0.1:${server.port}/eureka?cluster=my-c`, openEureka)
  await registry.keep()
  const instance = '/eureka/apps/MY-C/10.0.0.21%3Amy-c%3A8091'
  t.like(server.requests[0], { headers: { authorization: `Basic ${Buffer.from('me:a:b').toString('base64')}` } })
  t.like(JSON.parse(server.requests[0]!.body).instance, {
    instanceId: '10.0.0.21:my-c:8091',
    app: 'MY-C',
    ipAddr: '10.0.0.21',
    port: { $: 8091, '@enabled': 'true' },
    status: 'UP',
    metadata: { weight: '1' }
  })
  t.deepEqual(server.take(), ['POST /eureka/apps/MY-C', `GET ${instance}`])
  await registry.keep()
  t.deepEqual(server.take(), [`PUT ${instance}`, `GET ${instance}`])
  isKnown = false
  await registry.keep()
  t.true(isKnown)
  server.take()
  await registry.remove()
  t.deepEqual(server.take(), [`DELETE ${instance}`])
})
