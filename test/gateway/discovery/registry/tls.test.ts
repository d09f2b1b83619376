// Registries with TLS: their certificates are checked against Node's certificate authorities.

import * as nodeTls from 'node:tls'
import test from 'ava'
import { openConsul } from '../../../../gateway/discovery/registry/consul.ts'
import { openRedis } from '../../../../gateway/discovery/registry/redis.ts'
import { openZooKeeper } from '../../../../gateway/discovery/registry/zookeeper.ts'
import { createCertificate } from '../../../plugin/security/tls/certificates.ts'
import type { TestContext } from '../../../support/context.ts'
import { StandIn } from '../../../tc-core/storage/redis/stand-in.ts'
import { FakeZooKeeper } from './fake-zookeeper.ts'
import { HttpRegistry, open } from './http-registry.ts'

const [known, unknown] = [createCertificate(), createCertificate()]
// As NODE_EXTRA_CA_CERTS does at the start of a process.
test.before(() => nodeTls.setDefaultCACertificates([...nodeTls.getCACertificates('default'), known.cert]))

const START = {
  async http(t, tls) {
    const { port } = await HttpRegistry.start(t, () => ({ json: {} }), tls)
    return open(`consul://127.0.0.1:${port}?tls=true`, openConsul)
  },
  async ZooKeeper(t, tls) {
    const { port } = await FakeZooKeeper.start(t, tls)
    return open(`zookeeper://localhost:${port}?tls=true`, openZooKeeper)
  },
  async Redis(t, tls) {
    const redis = await StandIn.start({ nodes: 1, tls })
    t.teardown(() => redis.stop())
    redis.fault = ({ name }) => (name === 'PUBLISH' ? { line: ':0' } : null)
    return open(`redis://${redis.name(0)}?tls=true`, openRedis)
  }
} satisfies Record<string, (t: TestContext, tls: typeof known) => Promise<ReturnType<typeof open>>>

for (const [name, start] of Object.entries(START)) {
  test.serial(`${name}: a certificate of a known authority is accepted, others are refused`, async (t) => {
    const registry = await start(t, known)
    await registry.keep()
    await registry.remove()
    const stranger = await start(t, unknown)
    await t.throwsAsync(() => stranger.keep(), { message: /certificate/ })
  })
}
