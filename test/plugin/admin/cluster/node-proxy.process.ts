// The routes to the nodes, at a real gateway.
import test from 'ava'
import { Cluster } from '../../../e2e/cluster.ts'
import { eventually } from '../../../support/eventually.ts'
import { freeze } from '../../../support/freeze.ts'

test('a real gateway: the details of each node, of a frozen one and of a killed one', async (t) => {
  const cluster = new Cluster(t)
  for (const name of ['n1', 'n2']) await cluster.node(name)
  const { httpPort } = await cluster.gateway()
  const get = (name: string) => fetch(`http://127.0.0.1:${httpPort}/nodes/${name}/health/detail`)
  await eventually(async () => (await get('n2')).status === 200)
  for (const name of ['n1', 'n2']) t.like(await (await get(name)).json(), { name })
  t.is((await get('n3')).status, 404)

  const { child } = cluster.nodes.get('n1')!.process
  await freeze(child.pid!)
  t.is((await get('n1')).status, 504)
  child.kill('SIGCONT')
  await eventually(async () => (await get('n1')).status === 200)

  await cluster.nodes.get('n2')!.process.kill('SIGKILL')
  t.is((await get('n2')).status, 502)
  t.is((await get('n1')).status, 200)
})
