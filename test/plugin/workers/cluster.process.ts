// Nodes and gateways of a cluster with workers: each worker is a node or a gateway of its own, behind the addresses that all share.
import { temporaryDirectory } from '../../support/directory.ts'
import { eventually } from '../../support/eventually.ts'
import { longTest } from '../../support/long-test.ts'
import { ServerProcess } from '../../support/processes.ts'
import { connectToAll, ended } from './servers.ts'

interface Detail {
  readonly connections: number
  readonly nodes: readonly { readonly node: string; readonly up: boolean }[]
}

longTest('node and gateway have workers too, and one that is killed comes back', async (t) => {
  const kv = `sqlite:${temporaryDirectory(t)}`
  const env = {
    SEATA_OPEN: 'api,metrics',
    SEATA_HTTP_PORT: '0',
    SEATA_WORKERS: '2',
    SEATA_CLUSTER_KEY: 'only we know this key of the cluster'
  }
  const nodes = new ServerProcess(t, ['node', '--name', 'n', '--kv', kv, '--link', '127.0.0.1:0'], env)
  const [, link, nodeHttp] = await nodes.line(/links on (\S+), HTTP on (\S+), store sqlite:\S+, 2 workers/)
  const gateways = new ServerProcess(t, ['gateway', '--nodes', link!, '--port', '0'], env)
  const { port, httpPort } = await gateways.ready()
  const ask = async (path: string) => (await fetch(`http://127.0.0.1:${httpPort}${path}`)).json()
  const areUp = async () => {
    const { nodes } = (await ask('/health/detail')) as Detail
    return nodes.length === 2 && nodes.every(({ up }) => up)
  }
  await eventually(areUp, 'links to both nodes')
  t.is(await (await fetch(`http://${nodeHttp}/health`)).text(), '"ok"')
  const metrics = await (await fetch(`http://${nodeHttp}/metrics`)).text()
  t.deepEqual([...metrics.matchAll(/^process_start_time_seconds\{worker="(\d)"\}/gm)].map(([, n]) => n).sort(), [
    '1',
    '2'
  ])

  const clients = (await connectToAll(t, { port, httpPort }, 2)).map(({ client }) => client)
  const { items, unavailable } = (await ask('/api/v1/clients')) as {
    items: { gateway: string }[]
    unavailable: string[]
  }
  t.deepEqual([items.length, new Set(items.map(({ gateway }) => gateway)).size, unavailable], [clients.length, 2, []])

  const pidOf = (worker: number) => {
    const found = [...nodes.stderr.matchAll(new RegExp(`"pid":(\\d+),"hostname":"[^"]*","worker":${worker}`, 'g'))]
    return Number(found.at(-1)![1])
  }
  const pids = [1, 2].map(pidOf)
  process.kill(pids[0]!, 'SIGKILL')
  for (let i = 0; i < 50; i++) {
    const client = clients[i % clients.length]!
    t.is((await client.commit((await client.begin()).xid)).resultCode, 1)
  }
  await eventually(() => pidOf(1) !== pids[0], 'a new worker')
  await eventually(areUp, 'the link to it')
  t.is((await gateways.kill('SIGTERM')).code, 0)
  t.is((await nodes.kill('SIGTERM')).code, 0)
  await ended([...pids, pidOf(1)])
})
