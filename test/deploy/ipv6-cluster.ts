// For ipv6.kv.ts, within its network: starts a node with its etcd and two gateways as the chart does, commits, and prints the addresses in use.
import { signedGet } from '../../gateway/http/signed-post.ts'
import { createClient } from '../../plugin/client/index.ts'
import { eventually, PATIENCE_MS } from '../support/eventually.ts'
import { freePort } from '../support/ports.ts'
import { KEY, render } from './chart.ts'
import { Pods } from './pods.ts'

const HOST = '[fd00::1]'
const teardowns: (() => unknown)[] = []
process.once('exit', () => teardowns.forEach((undo) => void undo()))

// All pods have one address here, so each gets a free port.
const ports = { link: await freePort(), etcd: await freePort() }
const chart = JSON.stringify(
  render({ mode: 'cluster', etcd: {}, open: ['etcd'], ipv6: true, nodes: { replicas: 1 }, ports })
)
const objects = JSON.parse(chart.replace(/"[78]091"/g, '"0"').replace(/[\w.-]+\.svc\.cluster\.local/g, HOST))
const pods = new Pods({ teardown: (undo) => teardowns.unshift(undo) }, objects)
for (const pod of pods.all) pods.start(pod)
await pods.named('seata-node-0').process.line(/node, links on/)
const { port, httpPort } = await pods.named('seata-gateway-0').process.ready()
const get = async (path: string) =>
  JSON.parse((await signedGet(`http://${HOST}:${httpPort}${path}`, KEY.clusterKey.value, PATIENCE_MS)).text)
await eventually(async () => (await get('/api/v1/status')).items.length === 3, 'an answer of each process')
await eventually(async () => (await get('/api/v1/cluster')).ok, 'all leaders')

const client = await createClient({ applicationId: 'shop', servers: [`${HOST}:${port}`] })
const xid = await client.transaction({ name: 'buy' }, async ({ xid }) => xid)
const { members, gateways } = await get('/api/v1/cluster')
const addresses = [members[0].address, ...gateways.map(({ control }: any) => control)]
const discovered = (await get('/metadata/v1/cluster?group=default')).nodes.map(
  ({ transaction }: any) => transaction.host
)
console.log(JSON.stringify({ xid, addresses, discovered }))
process.exit(0)
