// Clusters of real processes on a real group of QuarkDB, with the judge, while members are killed, paused and emptied.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import type { ExecutionContext } from 'ava'
import { runProgram } from '../../../plugin/commands/program.ts'
import { CAN_ISOLATE } from '../../drill/hosts.ts'
import { Cluster } from '../../e2e/cluster.ts'
import { conclude, startLoad } from '../../e2e/judged.ts'
import { Peers } from '../../e2e/peers.ts'
import { eventually } from '../../support/eventually.ts'
import { freeze } from '../../support/freeze.ts'
import { skipUnless } from '../../support/skip.ts'
import { QuarkDbServers } from './servers.ts'
import { withQuarkDb } from './with-quarkdb.ts'

const CALLERS = 16
const TRANSACTIONS = 300
const ROUNDS = 3
/** Snapshots and trimming happen during the faults too. */
const FLAGS = ['--fragments', '8', '--snapshot-records', '300']

/** Runs `faults` under load, and asserts that the judge finds nothing. */
async function judged(
  t: ExecutionContext,
  faults: (store: QuarkDbServers, more: () => Promise<void>) => Promise<void>
) {
  const store = await QuarkDbServers.start(t, { password: 'a-password-of-at-least-32-characters' })
  const cluster = new Cluster(t, store.url, FLAGS)
  for (const name of ['n1', 'n2', 'n3']) await cluster.node(name)
  const gateway = await cluster.gateway()
  await cluster.settled()
  const run = startLoad(t, gateway.port, CALLERS)
  await run.load.more(TRANSACTIONS)
  await faults(store, () => run.load.more(TRANSACTIONS))
  await conclude(t, cluster, run)
  t.log(`${run.load.lost} failed requests ${run.load.lastError}`)
}

withQuarkDb('nothing is lost while the leader is killed', (t) =>
  judged(t, async (store, more) => {
    for (let round = 0; round < ROUNDS; round++) {
      await store.kill(await store.leader())
      await more()
      await store.startAll()
      await more()
    }
  })
)

withQuarkDb('nothing is lost while the leader is paused until another one leads', (t) =>
  judged(t, async (store, more) => {
    for (let round = 0; round < ROUNDS; round++) {
      const pid = store.pids[await store.leader()]!
      await freeze(pid)
      await more()
      process.kill(pid, 'SIGCONT')
      await more()
    }
  })
)

withQuarkDb('nothing is lost while all members are killed', (t) =>
  judged(t, async (store, more) => {
    for (let round = 0; round < ROUNDS; round++) {
      await store.killAll()
      await store.startAll()
      await more()
    }
  })
)

withQuarkDb('an emptied member is refilled, and then serves the whole store', (t) =>
  judged(t, async (store, more) => {
    const emptied = await store.leader()
    const [name, others] = [store.nodes[emptied]!, [0, 1, 2].filter((id) => id !== emptied)]
    const tellLeader = (command: string) =>
      eventually(async () => (await store.ask(await store.leader(), command, name)) === 'OK', command)
    // With a trimmed journal, the leader has to send a copy of its whole database.
    await store.ask(emptied, 'CONFIG-SET', 'raft.trimming', '200:100')
    for (const id of others)
      await eventually(async () => /LOG-START [1-9]/.test(await store.ask(id, 'RAFT-INFO')), 'the trimming')
    await store.kill(emptied)
    await tellLeader('RAFT-REMOVE-MEMBER')
    store.create(emptied)
    await store.startMember(emptied)
    await store.ask(emptied, 'RAFT-SET-FSYNC-POLICY', 'always')
    await tellLeader('RAFT-ADD-OBSERVER')
    await more()
    await tellLeader('RAFT-PROMOTE-OBSERVER')
    t.regex(store.logOf(emptied), /resilver/i)
    await more()
    await eventually(
      async () => {
        const leader = await store.leader()
        if (leader === emptied) return true
        await store.kill(leader)
        await store.leader()
        await store.startAll()
        await more()
        return false
      },
      'the lead of the refilled member',
      10 * 60_000
    )
    await store.kill(others[0]!)
    await more()
  })
)

skipUnless(
  CAN_ISOLATE,
  'needs root, network namespaces and nftables',
  withQuarkDb
)('nothing is lost while the leader is cut off from its followers, but not from the nodes', async (t) => {
  const script = [process.execPath, join(import.meta.dirname, 'partition.ts')]
  const run = spawn('unshare', ['--net', '--pid', '--mount-proc', '--kill-child', ...script], {
    stdio: ['ignore', 'pipe', 'inherit']
  })
  t.teardown(() => run.kill('SIGKILL'))
  const [output, [code]] = await Promise.all([text(run.stdout), once(run, 'close')])
  t.is(code, 0)
  t.log(output.trim())
  t.deepEqual(JSON.parse(output).verdict, [])
})

withQuarkDb('two peers show the members, and warn of each that does not flush until it is cured', async (t) => {
  const store = await QuarkDbServers.start(t, { policy: 'default' })
  const peers = new Peers(t, `redis://${store.nodes[0]}`, '--peers')
  await peers.growTo(2)
  const shown = (command: string) => shownBy(command, peers.all[0]!.url)
  for (const [id, node] of store.nodes.entries()) {
    const warning = new RegExp(`member ${node}: it confirms .* RAFT-SET-FSYNC-POLICY always`)
    await eventually(async () => warning.test(await shown('status')), `the warning of member ${id}`)
    await store.ask(id, 'RAFT-SET-FSYNC-POLICY', 'always')
  }
  await eventually(async () => !/FSYNC/.test(await shown('status')), 'the end of the warning')
  await peers.settled()
  const rows = (await shown('cluster')).matchAll(/^(127\S+) +(leader|follower) +\S+ +\d+/gm)
  t.deepEqual([...rows].map(([, , role]) => role).sort(), ['follower', 'follower', 'leader'])
  const run = startLoad(t, peers.all[1]!.port, CALLERS)
  await run.load.more(TRANSACTIONS)
  await store.kill(0)
  await peers.end('SIGKILL', peers.all[0]!)
  await run.load.more(TRANSACTIONS)
  await eventually(async () => /one more failure stops the store/.test(await shown('cluster')), 'the lost member')
  await store.startAll()
  await conclude(t, peers, run)
})

/** The output of a command, also if it ends with an error because of the problems that it shows. */
async function shownBy(command: string, url: string): Promise<string> {
  const lines: string[] = []
  await runProgram([command, '--at', url], {}, { print: (line) => lines.push(line), ask: null })
  return lines.join('\n')
}
