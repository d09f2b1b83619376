// Encryption between the processes of a cluster: it is turned on while the cluster runs, and strangers are refused.
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { ClusterAnswer } from '../../../../plugin/admin/api/cluster-view.ts'
import { Cluster } from '../../../e2e/cluster.ts'
import { Judge } from '../../../e2e/judge.ts'
import { Load } from '../../../e2e/load.ts'
import { temporaryDirectory } from '../../../support/directory.ts'
import { eventually } from '../../../support/eventually.ts'
import { longTest } from '../../../support/long-test.ts'
import { createCertificate } from './certificates.ts'

const NODES = ['n1', 'n2']
const authority = createCertificate({ name: 'authority', names: [] })

/** The options for a process with a certificate of `by`. All names are the same, and none is an address. */
function optionsIn(folder: string, name: string, by = authority): string[] {
  const file = (kind: string, text: string) => {
    const path = join(folder, `${name}-${kind}.pem`)
    writeFileSync(path, text)
    return path
  }
  const { cert, key } = createCertificate({ name, names: ['seata.internal'], by })
  return ['--tls-cert', file('cert', cert + key), '--tls-ca', file('ca', authority.cert)]
}

longTest('a running cluster is encrypted process by process, and no request fails', async (t) => {
  const folder = temporaryDirectory(t)
  const cluster = new Cluster(t)
  for (const name of NODES) await cluster.node(name)
  let gateway = await cluster.gateway()
  const { port } = gateway
  await cluster.settled()
  const restartNodes = async (mode: string) => {
    const load = new Load(port, new Judge(), 3)
    t.teardown(() => load.kill())
    const running = load.run(4)
    for (const name of NODES) {
      await restart(name, mode)
      await load.more(50)
    }
    load.stop()
    await running
    await load.close()
    t.is(load.lost, 0, mode)
  }
  const report = async () => {
    const response = await fetch(`http://127.0.0.1:${gateway.httpPort}/api/v1/cluster`)
    return (await response.json()) as ClusterAnswer
  }
  /** The gateway has links to all nodes, all of them answer its HTTP requests, and all fragments are replicated. */
  const settled = async () => {
    const { ok, members, fragments } = await report()
    const replicated = members.every(
      ({ up, replicas }) => up && replicas?.length === fragments.length && replicas.every(({ trouble }) => !trouble)
    )
    return ok && replicated && members.length === NODES.length
  }
  const restart = async (name: string, mode: string) => {
    const { link, process } = cluster.nodes.get(name)!
    await process.kill('SIGTERM')
    await cluster.node(name, link, { args: [...optionsIn(folder, name), '--tls', mode] })
    await eventually(settled, `the return of ${name}`)
  }
  await restartNodes('optional')
  await gateway.process.kill('SIGTERM')
  gateway = await cluster.gateway(port, optionsIn(folder, 'gateway'))
  await eventually(settled, 'the return of the gateway')
  await restartNodes('required')
})

longTest('a node with a certificate of another authority gets no links, and both sides say why', async (t) => {
  const folder = temporaryDirectory(t)
  const cluster = new Cluster(t)
  const first = await cluster.node('n1', undefined, { args: optionsIn(folder, 'n1') })
  void cluster
    .node('n2', undefined, { args: optionsIn(folder, 'n2', createCertificate({ name: 'other' })) })
    .catch(() => {})
  const second = await eventually(() => cluster.nodes.size === 2, 'the second process').then(
    () => cluster.nodes.get('n2')!
  )
  await eventually(() => /its certificate is not accepted: \S+/.test(first.process.stderr), 'the reason at n1')
  await eventually(
    () => /an encrypted connection .* did not come about/.test(second.process.stderr),
    'the reason at n2'
  )
  t.pass()
})
