// Registering at Nacos, with the APIs of its versions 2 and 3.

import test from 'ava'
import { openNacos } from '../../../gateway/registry/nacos.ts'
import type { TestContext } from '../../support/context.ts'
import { HttpRegistry, open, type Received, type Reply } from './http-registry.ts'

/** A Nacos that has only one of the two APIs, and knows one user. */
function nacos(t: TestContext, version: 2 | 3) {
  const state = { instance: null as Received | null, token: 1, password: 'p@ss/w%rd+ &=:1' }
  const missing = { json: { code: version === 3 ? 21003 : 20404 } }
  const answer = (request: Received): Reply => {
    const { method, path, query, headers, body } = request
    if (!path.startsWith(`/nacos/v${version === 3 ? 3 : 1}/`)) return 404
    if (path.endsWith('/login')) {
      const isKnown = new URLSearchParams(body).get('password') === state.password
      return isKnown ? { json: { accessToken: `token${state.token}` } } : { status: 403, json: 'unknown user' }
    }
    if (headers.authorization !== `Bearer token${state.token}`) return 403
    if (query.heartBeat || path.endsWith('/beat')) return state.instance ? { json: { code: 0 } } : missing
    state.instance = method === 'DELETE' ? null : request
    return { json: { code: 0, data: 'ok' } }
  }
  return HttpRegistry.start(t, answer).then((server) => ({ server, state }))
}

const login = `nacos:${encodeURIComponent('p@ss/w%rd+ &=:1')}`

test('Nacos 3: logs in, registers where clients look, sends heartbeats, and leaves', async (t) => {
  const { server, state } = await nacos(t, 3)
  const registry = open(`nacos://${login}@127.0.0.1:${server.port}`, openNacos)
  await registry.keep()
  const instance = '/nacos/v3/client/ns/instance'
  t.deepEqual(server.take(), ['POST /nacos/v3/auth/user/login', `POST ${instance}`, `POST ${instance}`])
  t.deepEqual(state.instance?.query, {
    clusterName: 'default',
    ip: '10.0.0.21',
    port: '8091',
    ephemeral: 'true',
    groupName: 'SEATA_GROUP',
    serviceName: 'seata-server'
  })
  await registry.keep()
  t.deepEqual(server.take(), [`POST ${instance}`])
  state.instance = null
  await registry.keep()
  t.truthy(state.instance, 'after a restart of Nacos')
  await registry.remove()
  t.is(state.instance, null)
})

test('Nacos 2: the same with the old API', async (t) => {
  const { server, state } = await nacos(t, 2)
  const options = 'namespace=3b1f-d&group=TX%2BGROUP&application=my-seata&cluster=sh_1'
  const registry = open(`nacos://${login}@127.0.0.1:${server.port}/nacos?${options}`, openNacos)
  await registry.keep()
  t.like(state.instance, { method: 'POST', path: '/nacos/v1/ns/instance' })
  t.deepEqual(state.instance?.query, {
    namespaceId: '3b1f-d',
    clusterName: 'sh_1',
    ip: '10.0.0.21',
    port: '8091',
    ephemeral: 'true',
    serviceName: 'TX+GROUP@@my-seata'
  })
  server.take()
  await registry.keep()
  t.deepEqual(server.take(), ['PUT /nacos/v1/ns/instance/beat'])
  await registry.remove()
  t.is(state.instance, null)
})

test('logs in again when the token has expired, and says when the login is refused', async (t) => {
  const { server, state } = await nacos(t, 3)
  const registry = open(`nacos://${login}@127.0.0.1:${server.port}`, openNacos)
  await registry.keep()
  state.token++
  await registry.keep()
  state.token++
  state.password = 'another'
  await t.throwsAsync(() => registry.keep(), { message: /^127\.0\.0\.1:\d+: HTTP 403 \(the login is refused\)/ })
})

test('uses the next server when one is gone', async (t) => {
  const [gone, { server }] = [await HttpRegistry.start(t, () => 200), await nacos(t, 3)]
  await gone.stop()
  const registry = open(`nacos://${login}@127.0.0.1:${gone.port},127.0.0.1:${server.port}`, openNacos)
  await registry.keep()
  await server.stop()
  const refused = '127\\.0\\.0\\.1:\\d+: connect ECONNREFUSED 127\\.0\\.0\\.1:\\d+'
  await t.throwsAsync(() => registry.keep(), { message: new RegExp(`^${refused}; ${refused}$`) })
})
