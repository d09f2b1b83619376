// The procedures of guides/operate/upgrading.md with their likely slips. rolling.upgrade.ts and data.upgrade.ts have them without.
import { Cluster } from '../e2e/cluster.ts'
import { EtcdServers } from '../kv/etcd.ts'
import { ANY_PORTS, OpenWork, refusal, until } from '../kv/procedures/open-work.ts'
import { runCommand } from '../support/command.ts'
import { temporaryDirectory } from '../support/directory.ts'
import { longTest } from '../support/long-test.ts'
import { ServerProcess } from '../support/processes.ts'
import { checkout } from './released.ts'

longTest('an upgrade is confirmed too early and twice, and a node is taken back afterwards', async (t) => {
  const etcd = await EtcdServers.start(1)
  t.teardown(() => etcd.stop())
  const cluster = new Cluster(t, etcd.url, ['--fragments', '2'])
  const released = (cluster.checkout = checkout('73d68de'))
  const links = [(await cluster.node('n1')).link, (await cluster.node('n2')).link]
  const work = await new OpenWork(t).begin(links)
  const restart = async (name: string, version?: string) => {
    const { process, link } = cluster.nodes.get(name)!
    await process.kill('SIGTERM')
    cluster.checkout = version
    await cluster.node(name, link)
  }
  await restart('n1')
  await t.throwsAsync(cluster.command('confirm-upgrade'), { message: /n2/ })
  await restart('n2')
  await until('the confirmation', () => cluster.command('confirm-upgrade'))
  t.regex(await cluster.command('confirm-upgrade'), /nothing to confirm/)
  await t.throwsAsync(restart('n2', released), { message: /protocol/ })
  await work.end(links)
})

longTest('one process is upgraded and taken back, but not on a store that this version has restored', async (t) => {
  const folder = temporaryDirectory(t)
  const released = checkout('355affa')
  const kv = (name: string) => ['--kv', `sqlite:${folder}/${name}`]
  const start = (name: string, version?: string) =>
    new ServerProcess(t, ['start', ...kv(name), ...ANY_PORTS], {}, undefined, version)
  const works: OpenWork[] = []
  for (const version of [released, undefined]) {
    const process = start('data', version)
    works.push(await new OpenWork(t, `${works.length}`).begin((await process.ready()).port))
    await process.kill('SIGKILL')
  }
  await runCommand(['backup', `${folder}/file`, ...kv('data')])
  await runCommand(['restore', `${folder}/file`, ...kv('restored')])
  t.regex(await refusal(t, start('restored', released)), /effect 24 is not known to this version/)
  const { port } = await start('data', released).ready()
  for (const work of works) await work.end(port)
})
