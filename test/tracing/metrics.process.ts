// The metrics of the processes of a cluster.
import test from 'ava'
import { Cluster } from '../e2e/cluster.ts'
import { eventually } from '../support/eventually.ts'
import { connect } from '../support/processes.ts'
import { parseMetrics, sampleOf } from './prometheus-text.ts'

test('a node and a gateway of a cluster have their own metrics, which show the lag of followers', async (t) => {
  const cluster = new Cluster(t, undefined, ['--fragments', '2'])
  for (const name of ['n1', 'n2']) await cluster.node(name)
  const gateway = await cluster.gateway()
  await cluster.settled(2)
  const tm = await connect(t, { port: gateway.port })
  await tm.registerTM()
  for (let i = 0; i < 20; i++) await tm.commit((await tm.begin()).xid)
  const scrape = async (port: number) => parseMetrics(await (await fetch(`http://127.0.0.1:${port}/metrics`)).text())
  t.is(
    sampleOf(await scrape(gateway.httpPort), 'seata_gateway_requests_total', { type: 'GlobalCommit', outcome: 'ok' }),
    20
  )
  const indexes = async () => {
    const all = (await Promise.all([...cluster.nodes.values()].map(({ httpPort }) => scrape(httpPort)))).flat()
    return all
      .filter(({ name }) => name === 'seata_fragment_index')
      .map(({ labels, value }) => `${labels.fragment} ${value}`)
  }
  await eventually(async () => new Set(await indexes()).size === 2, 'replicas at the same index')
  t.is((await indexes()).length, 4)
})
