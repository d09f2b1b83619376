// The HTTP API of a cluster: every gateway shows all fragments, nodes, gateways and clients, and acts on any transaction.
import test from 'ava'
import { Cluster } from '../../../e2e/cluster.ts'
import { eventually } from '../../../support/eventually.ts'
import { connect } from '../../../support/processes.ts'
import { at } from './app.ts'

test('one gateway shows the whole cluster, and acts on transactions that began at another', async (t) => {
  const cluster = new Cluster(t)
  await cluster.node('n1')
  await cluster.node('n2')
  const [one, other] = [await cluster.gateway(), await cluster.gateway()]
  const ask = async (path: string, body?: object) => {
    const headers = { 'content-type': 'application/json' }
    const init = body ? { method: 'POST', headers, body: JSON.stringify(body) } : {}
    return (await (await fetch(`http://127.0.0.1:${one.httpPort}/api/v1${path}`, init)).json()) as any
  }
  const clients = [
    await connect(t, { port: one.port, applicationId: 'shop' }),
    await connect(t, { port: other.port, applicationId: 'bank' })
  ]
  for (const client of clients) await client.registerTM()
  const xids: string[] = []
  for (let i = 0; i < 12; i++) xids.push((await clients[i % 2]!.begin(`tx ${i}`)).xid)

  const { items, matches, unavailable } = await ask('/transactions?limit=5')
  t.deepEqual([items.length, matches, unavailable], [5, 12, []])
  await eventually(async () => (await ask('/clients')).items.length === 2, 'the gateways know each other')
  const seen = (await ask('/clients')).items
  t.deepEqual(
    seen.map(({ application }: any) => application),
    ['shop', 'bank']
  )
  t.is(new Set(seen.map(({ gateway }: any) => gateway)).size, 2)

  const { members, fragments, store, gateways, ok } = await ask('/cluster')
  t.true(ok)
  t.regex(store, /^sqlite:/)
  t.is(gateways.length, 2)
  t.deepEqual(members.map(({ name, up, role }: any) => `${name} ${up} ${role}`).sort(), [
    'n1 true member',
    'n2 true member'
  ])
  t.true(fragments.every(({ leader }: any) => leader === 'n1' || leader === 'n2'))
  t.true(members.every(({ replicas }: any) => replicas.length === fragments.length))

  for (const xid of xids) t.is((await ask(`${at(xid)}/act`, { action: 'rollback', reason: 'test' })).refused, null)
  t.deepEqual((await ask('/overview')).stages, {})
  await other.process.kill('SIGKILL')
  const dead = seen[1].gateway
  await eventually(async () => {
    const { items, unavailable } = await ask('/clients')
    return items.length === 1 && (unavailable.length === 0 || unavailable[0] === dead)
  }, 'a dead gateway delays nothing')
})
