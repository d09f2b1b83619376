// The procedures of guides/operate/cluster.md and reference/stores.md for nodes that run etcd themselves, each with its likely slips.
import { execFile } from 'node:child_process'
import { readFileSync, renameSync, rmSync } from 'node:fs'
import { promisify } from 'node:util'
import type { ExecutionContext } from 'ava'
import { type Defer, runAlone } from '../../../plugin/managed-etcd/folder-store.ts'
import { findSurvivors, rescue as rescueOne } from '../../../plugin/managed-etcd/rescue.ts'
import type { ClusterStatus } from '../../../tc-core/cluster/admin/cluster-status.ts'
import { openStorage } from '../../../tc-core/storage/open.ts'
import { runCommand } from '../../support/command.ts'
import { freeze } from '../../support/freeze.ts'
import { longTest } from '../../support/long-test.ts'
import { ManagedNodes } from '../managed.ts'
import { healthAt, healthy, OpenWork, refusal, says, until } from './open-work.ts'

const OLD = ['n1', 'n2', 'n3']
const NEW = ['n4', 'n5', 'n6']

/** Three nodes, then the `added` ones as a second group, with open transactions. */
async function running(t: ExecutionContext, added: string[] = []) {
  const nodes = await ManagedNodes.prepare(t, [...OLD, ...NEW])
  const launch = (name: string, env = {}) => nodes.start(name, OLD, ['--fragments', '2'], env)
  const start = (names: string[], env = {}) => Promise.all(names.map((name) => launch(name, env) && nodes.ready(name)))
  const stop = (names: string[]) => Promise.all(names.map((name) => nodes.processes.get(name)!.kill('SIGTERM')))
  const crash = async (name: string) => {
    await nodes.processes.get(name)!.kill('SIGKILL')
    nodes.killEtcd(name)
  }
  const at = async (name: string) => `127.0.0.1:${await nodes.ready(name)}`
  const run = async (asked: string, ...words: string[]) => runCommand([...words, '--at', await at(asked)])
  /** An attempt that was answered too late may have removed the node. */
  const remove = async (asked: string, name: string) => {
    await until('drain', () => run(asked, 'drain', name))
    await until('leave', () =>
      run(asked, 'leave', name).catch((error) => /there is no node/.test(error.message) || Promise.reject(error))
    )
  }
  /** Waits until the stores have these members, and all are used and can lose one. */
  const groups = (...wanted: string[][]) =>
    until(`the groups ${wanted.join(' and ')}`, async () => {
      const { stores } = (await (await fetch(`http://${await at(wanted[0]![0]!)}/cluster`)).json()) as ClusterStatus
      const whole = stores.filter(({ spare, fragments }) => spare === 1 && fragments.length > 0)
      const found = whole.map(({ members }) => members.map(({ name }) => name).sort())
      return found.join(';') === wanted.join(';') || Promise.reject(JSON.stringify(stores))
    })
  const links = (names: string[]) => names.map((name) => nodes.link(name))
  const kv = (name: string) => ['--kv', `etcd:${nodes.folder}/${name}`]
  await start(OLD)
  await start(added)
  await groups(OLD, ...(added.length > 0 ? [added] : []))
  return {
    nodes,
    launch,
    start,
    stop,
    crash,
    run,
    remove,
    groups,
    links,
    kv,
    work: await new OpenWork(t).begin(links(OLD))
  }
}

longTest('all machines are replaced one by one, and the new ones restart with the old --join', async (t) => {
  const { start, stop, run, remove, groups, links, work } = await running(t)
  /** While etcd changes its members, one may not answer, and the command gives that as its reason. */
  const refusesLeave = (name: string, reason: RegExp) =>
    until(`the refusal ${reason}`, () =>
      run('n4', 'leave', name).then(
        () => t.fail(),
        ({ message }) => reason.test(message)
      )
    )
  for (const [i, old] of OLD.entries()) {
    await start([NEW[i]!])
    await refusesLeave(old, /drain it first/)
    await until('drain', () => run('n4', 'drain', old))
    await remove('n4', old)
    await refusesLeave(old, /there is no node/)
    await stop([old])
    await groups([...OLD.slice(i + 1), ...NEW.slice(0, i + 1)])
  }
  await stop(NEW)
  await start(NEW)
  await work.end(links(NEW))
})

longTest('three machines are added at once, and take over both groups from those that leave in a hurry', async (t) => {
  const { start, stop, crash, run, remove, groups, links, work } = await running(t, NEW)
  for (const old of OLD) {
    await remove('n4', old)
    await crash(old)
  }
  await groups(NEW, NEW)
  await t.throwsAsync(run('n5', 'leave', 'n4'), { message: /no node can take the place of n4 in etcd group 1/ })
  await stop(NEW)
  await start(NEW)
  await work.end(links(NEW))
})

longTest('a rolling restart stops at a typo, nobody leaves meanwhile, and addresses change', async (t) => {
  const { nodes, start, stop, run, groups, links, work } = await running(t)
  await stop(['n3'])
  const [port] = await start(['n3'], { ETCD_ELECTION_TIMEOUT: '5s' })
  t.regex(await healthAt(port!), /not_ok.*etcd/)
  await until('drain', () => run('n1', 'drain', 'n2'))
  await t.throwsAsync(run('n1', 'leave', 'n2'), { message: /would have no majority, because it lacks n3/ })
  await run('n1', 'promote', 'n2')
  for (const name of OLD.toReversed()) {
    await stop([name])
    await nodes.move(name)
    await healthy((await start([name]))[0]!)
  }
  await groups(OLD)
  await freeze(nodes.etcdPid('n1'))
  await says(await nodes.ready('n1'), /etcd member of this node does not answer/)
  nodes.killEtcd('n1')
  await healthy(await nodes.ready('n1'))
  await work.end(links(OLD))
})

longTest(
  'a further group is rescued, also after etcd was run by hand on the wrong folder, and later gives up its nodes',
  async (t) => {
    const { nodes, launch, start, stop, crash, run, remove, groups, links, kv, work } = await running(t, NEW)
    const rescue = (...more: string[]) => runCommand(['rescue', ...kv('n4'), ...more])
    await t.throwsAsync(rescue('--yes'), { message: /the node runs/ })
    await stop(['n4'])
    await t.throwsAsync(rescue('--yes'), { message: /group 1 has a majority with this member/ })
    await healthy((await start(['n4']))[0]!)
    // Their etcd runs on, so that n4 has every write.
    for (const name of [...OLD, ...NEW]) await nodes.processes.get(name)!.kill('SIGKILL')
    await etcdctl(nodes.client('n4', 'further'), 'put', 'last', 'write')
    await etcdctl(nodes.client('n4', 'further'), 'put', 'and', 'its commit')
    for (const name of ['n5', 'n6']) nodes.killEtcd(name)
    nodes.loseDisk('n5')
    await start(OLD)
    await t.throwsAsync(run('n1', 'leave', 'n4'), { message: /group 1 is slow or has no leader, and may need n4/ })

    const undos: Parameters<Defer>[0][] = []
    await runAlone(`${nodes.folder}/n4`, ['--force-new-cluster'], (undo) => undos.push(undo))
    await undos[0]!()
    t.regex(await refusal(t, launch('n4')), /this node belongs to .* fastify-seata rescue/)
    renameSync(`${nodes.folder}/n4/member`, `${nodes.folder}/wrong`)

    await t.throwsAsync(rescue(), { message: /add --yes/ })
    await t.throwsAsync(runCommand(['rescue', ...kv('n5'), '--yes']), { message: /has no member of etcd/ })
    t.regex((await rescue('--yes')).join(), /continue from \S+group-1.*are lost.*Rescued/)
    await t.throwsAsync(rescue('--yes'), { message: /rescued already/ })
    await start(['n4'])
    // The folder of n6 was not emptied.
    await start(['n5', 'n6'])
    await groups(OLD, NEW)

    for (const name of NEW) {
      await remove('n1', name)
      await crash(name)
    }
    await groups(OLD, OLD)
    await work.end(links(OLD))
  }
)

longTest('the first group is rescued from a member that is behind, and the loss is shown and accepted', async (t) => {
  const { nodes, launch, start, stop, crash, groups, links, kv, work } = await running(t)
  await start(['n4'])
  await stop(['n1'])
  const lost = await new OpenWork(t, '2').begin(links(['n2', 'n3', 'n4']))
  for (const name of ['n2', 'n3']) {
    await crash(name)
    nodes.loseDisk(name)
  }
  // A killed etcd keeps its port for a moment.
  await until('the rescue', () => runCommand(['rescue', ...kv('n1')], {}, async () => 'y'))
  launch('n1')
  await says(await nodes.ready('n4'), /has lost data/)
  await until('the halt of n1', () => /has lost data/.test(nodes.processes.get('n1')!.stderr))
  const shown = (await runCommand(['accept-loss', ...kv('n1'), '--yes'])).join()
  t.true(
    lost.xids.some((xid) => shown.includes(`${xid} is missing`)),
    shown
  )
  // Their decisions could be among the lost records.
  t.true(
    work.xids.every((xid) => shown.includes(`${xid} is undecided`)),
    shown
  )
  await stop(['n1', 'n4'])
  await start(['n1', 'n2', 'n4'])
  await work.endOnHold(links(['n1', 'n2', 'n4']))
  await groups(['n1', 'n2', 'n4'])
})

longTest('a rescue is refused while a restarted member waits for this one', async (t) => {
  const { nodes, launch, start, stop, links, kv, work } = await running(t)
  await stop(OLD)
  const log = `${nodes.folder}/n2/etcd.log`
  rmSync(log)
  launch('n2')
  await until('an etcd without a majority', () => /failed to publish|prober detected/.test(readFileSync(log, 'utf8')))
  await t.throwsAsync(runCommand(['rescue', ...kv('n1'), '--yes']), { message: /has a majority with this member/ })
  await start(['n1'])
  await work.end(links(['n1', 'n2']))
})

longTest('a member that was rescued in vain joins the others, which have come back', async (t) => {
  const { nodes, start, stop, groups, links, kv, work } = await running(t)
  await stop(OLD)
  // As with Ctrl-C, after which nobody knows how far etcd has got.
  const [survivor] = await findSurvivors(`${nodes.folder}/n1`, () => {})
  await t.throwsAsync(
    rescueOne(survivor!, (undo) => void undo()),
    { message: /etcd has ended/ }
  )
  t.is(survivor!.folder.notes.isRescued, 'perhaps')
  await runCommand(['rescue', ...kv('n1'), '--yes'])
  await start(['n2', 'n3'])
  const later = await new OpenWork(t, '2').begin(links(OLD))
  await start(['n1'])
  await groups(OLD)
  for (const one of [work, later]) await one.end(links(OLD))
})

longTest('six nodes move to a restored folder, although a node is started with its old one', async (t) => {
  const { nodes, launch, start, stop, links, kv, work } = await running(t, NEW)
  const file = `${nodes.folder}/backup`
  await runCommand(['backup', file, '--final', ...kv('n5')])
  await stop([...OLD, ...NEW])
  await t.throwsAsync(runCommand(['restore', file, ...kv('n1')]), { message: /is not empty/ })
  for (const name of ['n1', 'n2']) nodes.loseDisk(name)
  await runCommand(['restore', file, '--planned-move', ...kv('n1')])
  await start(['n1', 'n2'])
  const stale = launch('n3')
  t.regex(await refusal(t, stale), /has data of another etcd cluster than that of n/)
  nodes.loseDisk('n3')
  await start(['n3'])
  await work.end(links(OLD))
})

const etcdctl = (client: string, ...words: string[]) =>
  promisify(execFile)('etcdctl', ['--endpoints', client, '--command-timeout=60s', ...words])

longTest('a full etcd gets a higher quota, and works again when its alarm is disarmed', async (t) => {
  const nodes = await ManagedNodes.prepare(t, ['n1'])
  const start = (mebibytes: number) =>
    nodes.start('n1', ['n1'], ['--fragments', '2'], { ETCD_QUOTA_BACKEND_BYTES: `${mebibytes * 2 ** 20}` })
  const small = start(4)
  await nodes.ready('n1')
  const work = await new OpenWork(t).begin([nodes.link('n1')])
  const storage = await openStorage(`etcd://${nodes.client('n1')}`)
  await until('a full database', () =>
    storage
      .lane('0')
      .set('filler', Buffer.alloc(200_000))
      .catch(({ message }) => /is full/.test(message))
  )
  await storage.close()
  await small.kill('SIGTERM')
  const large = start(64)
  await until('the reason', () => /disarm the alarm/.test(large.stderr))
  for (const words of [['defrag'], ['alarm', 'disarm']]) await etcdctl(nodes.client('n1'), ...words)
  await work.end([nodes.link('n1')])
})
