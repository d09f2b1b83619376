// Registering at Consul. test/kv has the same with a real one.
import test from 'ava'
import { openConsul } from '../../../../gateway/discovery/registry/consul.ts'
import { HttpRegistry, open } from './http-registry.ts'

const IPV6 = { transaction: { host: '2001:db8::1', port: 8091 }, control: { host: '2001:db8::1', port: 7091 } }

test('registers a service with a check, with the token, and again when the agent has forgotten it', async (t) => {
  let isKnown = false
  const server = await HttpRegistry.start(t, ({ method, path, headers }) => {
    if (headers['x-consul-token'] !== 'a+b/c=') return { status: 403, json: 'ACL not found' }
    if (method === 'GET') return isKnown ? { json: { ID: 'c1' } } : 404
    isKnown = path.endsWith('/register')
    return 200
  })
  const url = `consul://127.0.0.1:${server.port}?cluster=c1&token=`
  const registry = open(`${url}a+b/c=`, openConsul, IPV6)
  await registry.keep()
  const id = 'c1-2001:db8::1:8091'
  t.like(JSON.parse(server.requests[1]!.body), {
    ID: id,
    Name: 'c1',
    Tags: ['services'],
    Address: '2001:db8::1',
    Port: 8091,
    Check: { TCP: '[2001:db8::1]:8091', Status: 'passing' }
  })
  const service = `GET /v1/agent/service/${encodeURIComponent(id)}`
  t.deepEqual(server.take(), [service, 'PUT /v1/agent/service/register', 'GET /v1/agent/checks'])
  await registry.keep()
  t.deepEqual(server.take(), [service, 'GET /v1/agent/checks'])
  await registry.remove()
  t.false(isKnown)
  await registry.keep()
  t.true(isKnown)
  await t.throwsAsync(() => open(`${url}wrong`, openConsul).keep(), { message: /login is refused\): "ACL not found"/ })
})
