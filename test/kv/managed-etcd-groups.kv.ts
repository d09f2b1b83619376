// Six nodes with their own etcd form two groups of three, which are two stores. Members of both are lost and replaced.
import type { ClusterStatus } from '../../tc-core/cluster/admin/cluster-status.ts'
import { Judge } from '../e2e/judge.ts'
import { Load } from '../e2e/load.ts'
import { runCommand } from '../support/command.ts'
import { eventually } from '../support/eventually.ts'
import { longTest } from '../support/long-test.ts'
import { ServerProcess } from '../support/processes.ts'
import { extendRequestTimeouts } from '../support/request-timeouts.ts'
import { ManagedNodes } from './managed.ts'

const SIX = ['n1', 'n2', 'n3', 'n4', 'n5', 'n6']
const LONG_MS = 180_000

// Beside so many servers, a node can take longer to answer than a command waits.
extendRequestTimeouts()

longTest('six nodes form two stores, which outlive a lost disk, a lost node and a restart of all nodes', async (t) => {
  const nodes = await ManagedNodes.prepare(t, [...SIX, 'n7'])
  for (const name of SIX) nodes.start(name, SIX, ['--fragments', '3'])
  await Promise.all(SIX.map((name) => nodes.ready(name)))
  let asked = 'n1'
  const at = async () => `127.0.0.1:${await nodes.ready(asked)}`
  /** Resolves with the names of the members of both stores, when all of them vote and `wanted` is among them. */
  const whole = async (wanted: string) => {
    let groups: string[][] = []
    const isWhole = async () => {
      const { stores, fragments } = (await (await fetch(`http://${await at()}/cluster`)).json()) as ClusterStatus
      groups = stores.map(({ members }) => members.map(({ name }) => name))
      const isUsed = fragments.some(({ store }) => store === 1) && fragments.every(({ leader }) => leader !== null)
      return (
        isUsed &&
        groups.flat().includes(wanted) &&
        stores.every(({ spare, members }) => spare === 1 && members.length === 3)
      )
    }
    await eventually(isWhole, `two whole groups with ${wanted}`, LONG_MS)
    return groups as [string[], string[]]
  }
  const [first, second] = await whole('n1')
  t.deepEqual([...first, ...second].sort(), SIX)
  asked = first[0]!
  const links = first.map((name) => nodes.link(name)).join(',')
  const { port } = await new ServerProcess(t, ['gateway', '--nodes', links, '--port', '0', '--http-port', '0']).ready()
  const judge = new Judge()
  const load = new Load(port, judge, 3)
  t.teardown(() => load.kill())
  const running = load.run(4)
  /** Resolves with the command's answer or refusal, once etcd answers in time. Until then, every node must stay. */
  const leave = async (name: string) => {
    let said = ''
    const isDecided = async () => {
      said = await runCommand(['leave', name, '--at', await at()]).then(String, (error) => error.message)
      return !/has no leader|would have no majority/.test(said)
    }
    await eventually(isDecided, `a decision on ${name}`, LONG_MS)
    return said
  }
  const crash = async (name: string) => {
    await load.more(50, `with ${name}`)
    await nodes.processes.get(name)!.kill('SIGKILL')
    nodes.killEtcd(name)
    await load.more(50, `without ${name}`)
  }
  const [wiped, lost, kept] = second as [string, string, string]
  t.regex(await leave(kept), /drain it first/)

  await crash(wiped)
  nodes.loseDisk(wiped)
  nodes.start(wiped, SIX)
  await nodes.ready(wiped)
  await eventually(
    async () => (await nodes.members(wiped, 'further')).join() === second.toSorted().join(),
    'its new member',
    LONG_MS
  )

  await crash(lost)
  nodes.start('n7', first)
  await nodes.ready('n7')
  t.is(await leave(lost), `${lost} has left the cluster`)
  t.deepEqual(
    (await whole('n7')).map((names) => names.sort()),
    [first.sort(), [wiped, kept, 'n7'].sort()]
  )

  const living = [...first, wiped, kept, 'n7']
  load.stop()
  await running
  await Promise.all(living.map((name) => nodes.processes.get(name)!.kill('SIGTERM')))
  for (const name of living) nodes.start(name, name === 'n7' ? first : SIX)
  await whole('n7')
  const backup = ['backup', `${nodes.folder}/backup`, '--kv', `etcd:${nodes.folder}/n7`]
  t.is((await new ServerProcess(t, backup).exited).code, 0, 'a backup finds both groups')
  t.deepEqual(judge.verdict(), [])
  t.log(`${judge.transactions.size} transactions`)
  await load.close()
})
