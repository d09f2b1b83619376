// Second addresses for clients in other networks, from the settings of one gateway to the answer of another.
import test from 'ava'
import { eventually } from '../../support/eventually.ts'
import { ServerProcess } from '../../support/processes.ts'

interface Listed {
  readonly transaction: { readonly port: number }
  readonly metadata: { readonly external: readonly object[] }
}

test('each gateway publishes the external addresses of all, or else their advertised ones', async (t) => {
  const node = new ServerProcess(t, ['node', '--kv', 'memory:', '--link', '127.0.0.1:0', '--http-port', '0'])
  const [, link] = await node.line(/links on (\S+),/)
  const gateway = (env = {}) =>
    new ServerProcess(t, ['gateway', '--nodes', link!, '--port', '0', '--http-port', '0'], env).ready()
  const SEATA_REGISTRY_METADATA_EXTERNAL = '192.168.1.7:30071:30091, [fd00::7]:71:91'
  const [outer, inner] = await Promise.all([gateway({ SEATA_REGISTRY_METADATA_EXTERNAL }), gateway()])
  for (const { port } of [outer, inner]) {
    let nodes: Listed[] = []
    await eventually(async () => {
      const answer = await fetch(`http://127.0.0.1:${port}/metadata/v1/cluster`)
      nodes = ((await answer.json()) as { nodes?: Listed[] }).nodes ?? []
      return nodes.length === 2
    })
    t.deepEqual(Object.fromEntries(nodes.map(({ transaction, metadata }) => [transaction.port, metadata.external])), {
      [outer.port]: [
        { host: '192.168.1.7', controlPort: 30071, transactionPort: 30091 },
        { host: 'fd00::7', controlPort: 71, transactionPort: 91 }
      ],
      [inner.port]: [{ host: '127.0.0.1', controlPort: inner.port, transactionPort: inner.port }]
    })
  }
})
