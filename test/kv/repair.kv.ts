// Repair with real processes: nodes on a real etcd are killed and frozen under load, others get their replicas, and they return.
import type { ExecutionContext } from 'ava'
import { Cluster, type NodeProcess } from '../e2e/cluster.ts'
import { Judge } from '../e2e/judge.ts'
import { Load } from '../e2e/load.ts'
import { eventually } from '../support/eventually.ts'
import { freeze } from '../support/freeze.ts'
import { longTest } from '../support/long-test.ts'
import { EtcdServers } from './etcd.ts'

const FRAGMENTS = 8
const REPLACE_AFTER = 3

interface Detail {
  readonly members: readonly { readonly name: string; readonly role: string }[]
  readonly missingReplicas: readonly object[]
  readonly fragments: readonly { readonly role: string }[]
}

async function get<T>({ httpPort }: { httpPort: number }, path: string): Promise<T> {
  return (await (await fetch(`http://127.0.0.1:${httpPort}${path}`)).json()) as T
}

const detail = (node: { httpPort: number }) => get<Detail>(node, '/health/detail')

async function set({ httpPort }: NodeProcess, settings: object): Promise<void> {
  const body = JSON.stringify({ settings, by: 'the test' })
  const headers = { 'content-type': 'application/json' }
  const answer = await fetch(`http://127.0.0.1:${httpPort}/cluster/settings`, { method: 'POST', headers, body })
  if (!answer.ok) throw new Error(await answer.text())
}

/** Resolves when the node has this role, and every fragment has all its replicas. Logs how long that took. */
async function whole(t: ExecutionContext, asked: NodeProcess, name: string, role: string): Promise<void> {
  const since = performance.now()
  const isWhole = async () => {
    const { members, missingReplicas } = await detail(asked)
    return members.find((member) => member.name === name)?.role === role && missingReplicas.length === 0
  }
  await eventually(isWhole, `${name} as ${role}, and all replicas`)
  t.log(`${name}: ${role}, and all replicas are there, after ${(performance.now() - since).toFixed(0)} ms`)
}

longTest(
  'killed and frozen nodes are replaced by a fourth one, return by themselves, and no request fails',
  async (t) => {
    const etcd = await EtcdServers.start()
    t.teardown(() => etcd.stop())
    const cluster = new Cluster(t, etcd.url, ['--fragments', `${FRAGMENTS}`])
    const [n1, n2, n3] = [await cluster.node('n1'), await cluster.node('n2'), await cluster.node('n3')]
    await set(n1, { replaceAfter: REPLACE_AFTER })
    const gateway = await cluster.gateway()
    await cluster.settled()
    const load = new Load(gateway.port, new Judge(), 7)
    t.teardown(() => load.kill())
    const running = load.run(16)

    await n3.process.kill('SIGKILL')
    await eventually(async () => (await detail(n1)).missingReplicas.length === FRAGMENTS, 'the report of lost replicas')
    const reported = async () => (await detail(gateway)).missingReplicas
    await eventually(async () => (await reported()).length === FRAGMENTS, 'that of the gateway').catch(async (error) =>
      t.fail(`${error}: ${JSON.stringify(await reported())}`)
    )
    const n4 = await cluster.node('n4')
    await whole(t, n1, 'n3', 'replaced')
    t.is((await detail(n4)).fragments.length, FRAGMENTS)
    await cluster.node('n3', n3.link)
    await whole(t, n1, 'n3', 'member')
    await cluster.settled()

    await freeze(n2.process.child.pid!)
    await whole(t, n1, 'n2', 'replaced')
    n2.process.child.kill('SIGCONT')
    await whole(t, n1, 'n2', 'member')
    await cluster.settled()

    load.stop()
    await running
    t.log(`${load.done} transactions`)
    t.is(load.lost, 0)
    const { items } = await get<{ items: readonly { event: string; subject: string }[] }>(n1, '/cluster/events')
    t.deepEqual(
      items.filter(({ event }) => event === 'replace').map(({ subject }) => subject),
      ['n2', 'n3']
    )
  }
)
