// Peers of version 0.6 and of this version repair one store together, after a failover that has lost writes.
import { join } from 'node:path'
import type { ExecutionContext } from 'ava'
import { BranchType } from '../../tc-core/wire/messages/codes.ts'
import { type Peer, Peers } from '../e2e/peers.ts'
import { FailingOver } from '../kv/failing-over.ts'
import { runCommand } from '../support/command.ts'
import { eventually } from '../support/eventually.ts'
import { freeze } from '../support/freeze.ts'
import { longTest } from '../support/long-test.ts'
import { connect, NodeProgram, ServerProcess } from '../support/processes.ts'
import { checkout } from './released.ts'

const releasedCli = () => join(checkout('643f1b9'), 'plugin/cli.ts')
const PORTS = ['--port', '0', '--http-port', '0']
const WAITS = /may be missing/
const pause = ({ process }: Peer) => freeze(process.child.pid!)

async function lockRow(t: ExecutionContext, peer: Peer) {
  const client = await connect(t, peer)
  await Promise.all([client.registerTM(), client.registerRM('db')])
  const { xid } = await client.begin('open', 600_000)
  return { xid, refusal: (await client.register(xid, 'db', BranchType.AT, 't:1')).msg }
}

/** A peer of version 0.6 has put a lost lock back, and waits for the other peer. Both are frozen, so neither gives up. */
async function openRollCall(t: ExecutionContext, other: 'released' | 'current') {
  const database = await FailingOver.start(t, 'PostgreSQL')
  const peers = new Peers(t, database.url)
  const startReleased = () => peers.add(new NodeProgram(t, [releasedCli(), 'start', '--kv', database.url, ...PORTS]))
  const author = await startReleased()
  const absent = await (other === 'released' ? startReleased() : peers.start())
  await peers.settled()
  const failOver = await database.lag()
  const { xid } = await lockRow(t, author)
  await failOver(() => pause(absent))
  await eventually(async () => WAITS.test(JSON.stringify(await peers.get('/health/detail', author))), 'the roll call')
  await pause(author)
  return { url: database.url, peers, author, absent, xid }
}

async function startWaiting(t: ExecutionContext, url: string): Promise<NodeProgram> {
  const program = new ServerProcess(t, ['start', '--kv', url, ...PORTS])
  await eventually(() => WAITS.test(program.stdout + program.stderr), 'the wait for the roll call')
  return program
}

longTest('this version answers a roll call of 0.6, and a peer that starts meanwhile waits for its end', async (t) => {
  const { url, peers, author, absent, xid } = await openRollCall(t, 'current')
  const waiting = await startWaiting(t, url)
  absent.process.child.kill('SIGCONT')
  const added = await peers.add(waiting)
  author.process.child.kill('SIGCONT')
  await peers.settled()
  for (const peer of peers.all)
    await eventually(
      async () => (await peers.get('/health/detail', peer)).stores[0].repaired?.xids.includes(xid),
      'the report'
    )
  await peers.end('SIGTERM', author, absent)
  await peers.settled()
  t.true((await lockRow(t, added)).refusal.includes(xid))
})

longTest('a roll call that 0.6 has left open binds this version until accept-loss', async (t) => {
  const { url, peers, xid } = await openRollCall(t, 'released')
  await peers.end('SIGKILL', ...peers.all)
  await (await startWaiting(t, url)).kill('SIGKILL')
  t.true((await runCommand(['accept-loss', '--kv', url, '--yes'])).join().includes(xid))
  const next = await peers.start()
  await peers.settled()
  t.true((await lockRow(t, next)).refusal.includes(xid))
})
