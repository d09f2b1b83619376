// The metadata routes of real gateways, while gateways come and go.
import test from 'ava'
import { Cluster } from '../../e2e/cluster.ts'
import { eventually } from '../../support/eventually.ts'
import { stopwatch } from '../../support/measuring.ts'

const FORM = { 'content-type': 'application/x-www-form-urlencoded' }
async function ask(url: string, group = '') {
  const response = await fetch(`${url}/metadata/v1/cluster?group=${group}`)
  return (await response.json()) as { nodes: { transaction: { port: number }; role: string }[]; term: number }
}

test('a watch at any gateway reports a new gateway and a killed one, and the leader changes', async (t) => {
  const cluster = new Cluster(t)
  await cluster.node('n1')
  const gateways = [await cluster.gateway()]
  const url = (of: { httpPort: number }) => `http://127.0.0.1:${of.httpPort}`
  const ports = async (of: { httpPort: number }) =>
    (await ask(url(of))).nodes.map(({ transaction }) => transaction.port)
  const leader = async (of: { httpPort: number }) =>
    (await ask(url(of))).nodes.find(({ role }) => role === 'LEADER')!.transaction.port
  /** After `what`, the gateway reports a change, and its watches are answered. */
  const changes = async (at: { httpPort: number }, what: () => Promise<unknown>) => {
    const body = `default=${(await ask(url(at))).term}`
    const watching = fetch(`${url(at)}/metadata/v1/watch`, { method: 'POST', headers: FORM, body })
    await what()
    const within = stopwatch(t)
    t.is((await watching).status, 200)
    within(1000)
  }
  await changes(gateways[0]!, async () => void gateways.push(await cluster.gateway()))
  const [a, b] = gateways as [(typeof gateways)[0], (typeof gateways)[0]]
  await eventually(async () => (await ports(a)).length === 2 && (await ports(b)).length === 2)
  t.is(await leader(a), await leader(b), 'both name the same')
  const [leading, following] = (await leader(a)) === a.port ? [a, b] : [b, a]
  await changes(following, () => leading.process.kill('SIGKILL'))
  t.deepEqual(await ports(following), [following.port])
  t.is(await leader(following), following.port)
})
