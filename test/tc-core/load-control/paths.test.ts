// Load control in real leaders and gateways, on virtual time: several gateways, merged requests, stops, and Java servers.
import test from 'ava'
import { ClusterOperations } from '../../../gateway/operations/cluster-operations.ts'
import { rankingText } from '../../../plugin/commands/operate/views.ts'
import { NodeMetrics } from '../../../tc-core/replica/common/metrics.ts'
import { SpanBuffer } from '../../../tc-core/telemetry/span-buffer.ts'
import { Tracing } from '../../../tc-core/telemetry/tracing.ts'
import { slowTest } from '../../support/slow-test.ts'
import { VirtualCluster } from '../cluster/virtual-cluster.ts'
import { BEGIN, Buyers, javaWithRow } from './buyers.ts'

const settings = { loadControl: 'refund,buy' }

async function saleInCluster() {
  const world = new VirtualCluster({ fragments: 1 })
  const metrics = new NodeMetrics()
  const nodes = [await world.node(1, { metrics, settings }), await world.node(2, { metrics, settings })]
  const gateways = [await world.gatewayTo([1, 2]), await world.gatewayTo([1, 2])] as const
  const buyers = new Buyers(
    world,
    gateways.map(({ client }) => client)
  )
  await world.until(() => metrics.loadControl.limits[0]?.waiting === 11, 'the limit')
  await world.advance(100)
  return { world, metrics, nodes, gateways, buyers }
}

slowTest('two gateways share one limit, which the API and the metrics show', async (t) => {
  const { world, metrics, gateways, buyers } = await saleInCluster()
  const { conflicts, commits } = buyers
  await world.advance(300)
  t.is(buyers.conflicts, conflicts)
  t.true(buyers.commits > commits + 10)

  const { links: upstream, machine: runtime } = gateways[1]
  const ranking = await world.settle(new ClusterOperations({ upstream, runtime } as never).conflicts(60_000))
  const { limits } = ranking
  t.regex(rankingText(ranking, 0)[0]!, /^stock:7: buy of shop runs 1 at once, 11 wait; \d+ commits\/s instead of \d+$/)
  t.notRegex(rankingText(ranking, 0).at(-1)!, /--load-control/)
  t.regex(rankingText({ ...ranking, limits: [] }, 0).at(-1)!, /--load-control NAME/)
  t.like(limits, [{ application: 'shop', name: 'buy', row: { resource: 'db', table: 'stock', key: '7' }, limit: 1 }])
  t.true(limits![0]!.after.commitsPerSecond > limits![0]!.before.commitsPerSecond)
  const [limit, , waits] = metrics.loadControl.families('n1').map(({ samples }) => samples())
  t.deepEqual(limit, [{ labels: { node: 'n1', applicationId: 'shop', name: 'buy', table: 'stock' }, value: 1 }])
  t.true(waits!.find(({ suffix }) => suffix === '_count')!.value > 10)
})

slowTest('a begin waits, unless it has another name, others wait for its answer, or its gateway stops', async (t) => {
  const { world, gateways } = await saleInCluster()
  const [{ client, gateway }] = gateways
  const waits = async (request: Parameters<typeof client.ask>[0]) => {
    const start = world.time.now
    await client.ask(request)
    return world.time.now - start > 50
  }
  t.false(await waits({ ...BEGIN, transactionName: 'other' }))
  t.false(await waits({ type: 59, messages: [BEGIN, BEGIN], msgIds: [1, 2] }))
  t.true(await waits({ type: 59, messages: [BEGIN], msgIds: [3] }))
  t.true(await waits(BEGIN))
  void gateway.stop(5_000)
  t.false(await waits(BEGIN))
})

slowTest('the begins of a client that is gone take no turns', async (t) => {
  const { world, gateways, buyers } = await saleInCluster()
  const other = await world.client({ gateway: gateways[0] as never })
  for (let n = 0; n < 20; n++) other.request(BEGIN).catch(() => {})
  await world.advance(10)
  other.stream.destroy()
  const { commits } = buyers
  await world.advance(600)
  t.true(buyers.commits > commits + 25)
})

for (const end of ['stop', 'kill'] as const)
  slowTest(`after a ${end} of the leader, its successor serves the begins that have waited`, async (t) => {
    const { world, nodes, buyers } = await saleInCluster()
    void nodes.find((node) => node.leads() > 0)![end](1_000)
    t.deepEqual(await buyers.end(), [])
    t.deepEqual(
      world.log.lines.filter(({ level }) => level === 'error'),
      []
    )
  })

for (const settings of [{}, { loadControl: 'buyer' }])
  slowTest(`no begin waits with the settings ${JSON.stringify(settings)}`, async (t) => {
    const world = new VirtualCluster({ fragments: 1 })
    const metrics = new NodeMetrics()
    const buyers = new Buyers(world, [(await world.single({ metrics, settings })).client])
    await world.until(() => buyers.commits > 150, 'the commits')
    t.deepEqual(metrics.loadControl.waits.samples({}), [])
  })

test('a gateway limits transactions in front of a Java server', async (t) => {
  const world = new VirtualCluster()
  const gateway = await world.gateway(`java:file://${javaWithRow(world).address}`, undefined, settings)
  const buyers = new Buyers(world, [await world.client({ gateway, resources: ['db'] })])
  await world.until(() => gateway.upstreams.loadControl.limits[0]?.waiting === 11, 'the limit')
  await world.advance(100)
  const { conflicts } = buyers
  await world.advance(300)
  t.deepEqual(await buyers.end(), [])
  t.is(buyers.conflicts, conflicts)
})

slowTest('the wait at a leader is a span below the begin', async (t) => {
  const world = new VirtualCluster({ fragments: 1 })
  const [buffer, metrics] = [new SpanBuffer(), new NodeMetrics()]
  const tracing = (world.tracing = new Tracing({ provider: null, buffer }))
  tracing.sample = () => true
  const buyers = new Buyers(world, [(await world.single({ metrics, tracing, settings })).client])
  await world.until(() => metrics.loadControl.limits[0]?.waiting === 11, 'the limit')
  await buyers.end()
  const spans = buffer.spansOf(buffer.heads.at(-1)!.xid)
  t.like(
    spans.find(({ name }) => name === 'seata.delay'),
    { parent: spans.find(({ name }) => name.endsWith('Begin'))!.id, attributes: { 'seata.delay.row': 'stock:7' } }
  )
})
