// Our Compose files of peers and of the cluster.
import { join } from 'node:path'
import type { ExecutionContext } from 'ava'
import { assertCommits } from '../deploy/transaction.ts'
import { longTest } from '../support/long-test.ts'
import { EXAMPLES, Project } from './compose.ts'
import { Load } from './load.ts'

const SETUPS = [
  { file: 'peers.yaml', servers: ['peer1', 'peer2'], victims: ['peer1'] },
  { file: 'compose.yaml', servers: ['gateway1', 'gateway2'], victims: ['node1', 'etcd1', 'gateway1'] }
] as const

/** The addresses that the READMEs name are published on this machine only, and are those that clients are told. */
async function assertServes(t: ExecutionContext, project: Project, service: string, offset: number): Promise<void> {
  const { ports = [], stop_grace_period: grace = '' } = project.services[service]!
  const [seata, http] = [8091 + offset, 7091 + offset]
  t.like(
    ports,
    [seata, http].map((port) => ({ host_ip: '127.0.0.1', published: String(port), target: port }))
  )
  t.true(Number.parseInt(grace, 10) >= 30)
  const container = await project.container(service)
  t.true((await assertCommits(t, await container.published(seata))).startsWith(`127.0.0.1:${seata}:`))
  t.is((await fetch(`http://127.0.0.1:${await container.published(http)}/ui/`)).status, 200)
}

for (const { file, servers, victims } of SETUPS)
  longTest(`${file} serves clients and operators, and loses nothing in a kill under load`, async (t) => {
    const project = await Project.open(t, join(EXAMPLES, file))
    const ours = Object.keys(project.services).filter((name) => project.services[name]!.build)
    for (const [name, { image, build, environment }] of Object.entries(project.services)) {
      // Neither shows in a short run: builds that write the same tag at once fail, and etcd would fill up.
      t.falsy(build && image, name)
      if (name.startsWith('etcd')) t.is(environment.ETCD_AUTO_COMPACTION_MODE, 'periodic')
    }
    await project.up()
    for (const [offset, service] of servers.entries()) await assertServes(t, project, service, offset)

    const load = new Load()
    await load.add(t, await project.portOf(servers[0]))
    const survivor = await load.add(t, await project.portOf(servers[1]))
    for (const service of ours) {
      const container = await project.container(service)
      t.regex(await container.exec('fastify-seata', 'tx', 'list'), /order/, service)
      t.regex(await container.exec('fastify-seata', 'cluster'), /fragment/i, service)
      const backup = container.exec('fastify-seata', 'backup', '/tmp/backup')
      if (service.startsWith('gateway')) await t.throwsAsync(backup, { message: /run this in a node's container/ })
      else t.regex(await backup, /^Wrote/m, service)
    }
    for (const service of victims) {
      await load.advances(100)
      t.is(await (await project.container(service)).kill(), 137)
    }
    await load.advances(100)
    await load.judge(t, survivor)

    await project.compose('rm', '--force', ...victims)
    await project.up()
    await assertServes(t, project, servers[0], 0)
    // Podman 4.3 would kill a service without a grace period at once.
    await project.compose('stop', '--timeout', '60')
    for (const service of ours) t.is(await (await project.container(service)).exitCode(), 0, service)
  })
