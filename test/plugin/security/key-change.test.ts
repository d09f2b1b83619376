// The key of a running cluster is changed node by node and gateway by gateway, as docs/guides/operate/security.md says, and no client notices.
import { Links } from '../../../gateway/nodes/links.ts'
import type { AuditRecord } from '../../../tc-core/base/audit.ts'
import { eventually } from '../../support/eventually.ts'
import { longTest } from '../../support/long-test.ts'
import { Load, TestCluster } from '../../tc-core/cluster/cluster.ts'

const NODES = ['n1', 'n2', 'n3']
const STEPS = {
  'the new key is accepted': { key: 'old', acceptedKey: 'new' },
  'the new key is used': { key: 'new', acceptedKey: 'old' },
  'the old key is forgotten': { key: 'new' }
} as const

longTest('the key of a running cluster is changed, and no request fails', async (t) => {
  const cluster = new TestCluster(t)
  const refused: AuditRecord[] = []
  const audit = { record: (what: AuditRecord) => void refused.push(what) }
  for (const name of NODES) await cluster.node(name, { key: 'old', audit })
  await cluster.settled()
  const serve = async (keys: { key: string; acceptedKey?: string }) => {
    const { gateway, links, client } = await cluster.gateway(keys)
    const connection = await client()
    await connection.registerRM('db')
    return { gateway, links, load: new Load(t, connection) }
  }
  let serving = await serve({ key: 'old' })
  const end = async ({ gateway, links, load }: typeof serving, step: string) => {
    await load.through(30)
    await load.stop()
    t.deepEqual(load.failures, [], step)
    await gateway.stop(0)
    links.close()
  }

  for (const [step, keys] of Object.entries(STEPS)) {
    for (const name of NODES) {
      await serving.load.through(15)
      await cluster.stop(name)
      await cluster.node(name, { ...keys, audit })
      await cluster.settled()
      await eventually(
        () => serving.links.state.filter(({ up }) => up).length === NODES.length,
        `all links while ${step}`
      )
    }
    const next = await serve(keys)
    await end(serving, step)
    serving = next
  }
  t.deepEqual(refused, [], 'nobody was refused')
  await end(serving, 'in the end')

  const nodes = cluster.nodes.get('n1')!.health.members.map(({ link }) => link)
  const late = new Links({
    nodes,
    cluster: 'test',
    name: 'late',
    key: 'old',
    logger: cluster.log,
    runtime: cluster.clock
  })
  t.teardown(() => late.close())
  late.start()
  await eventually(() => refused.length > 0)
  t.like(refused[0], { result: 'refused', action: 'link', who: 'late', reason: 'it has another cluster key' })
  t.true(cluster.log.lines.some(({ fields }) => fields?.reason === 'it has another cluster key'))
})
