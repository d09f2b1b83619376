// A request without the cluster key is recorded at the gateway too that has passed it on, because only that one knows who has sent it.

import type { AddressInfo } from 'node:net'
import test from 'ava'
import Fastify from 'fastify'
import { authorization } from '../../../../gateway/http/signature.ts'
import { nodeProxy } from '../../../../plugin/admin/cluster/node-proxy.ts'
import { requireKey } from '../../../../plugin/http/caller.ts'
import { KeyAccess } from '../../../../plugin/security/access/key-access.ts'
import type { AuditRecord } from '../../../../tc-core/base/audit.ts'
import { eventually } from '../../../support/eventually.ts'
import { addFeature } from '../../../support/feature.ts'

const PATH = '/members/n2/drain'

test('what a node refuses is recorded by the gateway, with the address of the client', async (t) => {
  const listen = async (app: ReturnType<typeof Fastify>) => {
    t.teardown(() => app.close())
    await app.listen({ port: 0, host: '127.0.0.1' })
    return `127.0.0.1:${(app.server.address() as AddressInfo).port}`
  }
  const node = Fastify({ forceCloseConnections: true })
  node.post('/members/:name/drain', { onRequest: requireKey('a key') }, async () => ({}))
  const atNode = await listen(node)
  const refused: AuditRecord[] = []
  const gateway = Fastify({ forceCloseConnections: true })
  gateway.register(
    async (scope) => {
      new KeyAccess(['a key'], { record: (what) => void refused.push(what) }).guard(scope)
      addFeature(scope, nodeProxy, { httpOf: () => atNode, key: 'a key' })
    },
    { prefix: '/seata' }
  )
  const url = `http://${await listen(gateway)}/seata/nodes/n1${PATH}`
  const ask = async (key: string) => {
    const headers = { authorization: authorization(key, PATH, Date.now()), 'content-type': 'application/json' }
    return (await fetch(url, { method: 'POST', headers, body: '{"by":"Kim"}' })).status
  }
  t.is(await ask('a key'), 200)
  t.is(await ask('a guess'), 401)
  await eventually(() => refused.length > 0)
  t.is(refused.length, 1)
  t.like(refused[0], { result: 'refused', action: `POST ${PATH}` })
  t.regex(refused[0]!.from, /^127\.0\.0\.1:\d+$/)
})
