// Kills the leader of the store and then a node while transactions run, and shows the trace of one transaction.
import { setTimeout as sleep } from 'node:timers/promises'
import { BranchType, GlobalStatus } from '../../tc-core/wire/messages/codes.ts'
import { SeataClient } from '../../test/client/client.ts'
import { Load } from '../automation/load.ts'
import type { Program, Programs } from './programs.ts'
import type { Store } from './stores.ts'

/** So many commits show that the cluster works. */
const COMMITS = 100
/** The bits above these in a transaction id are the number of its fragment. */
const FRAGMENT_BITS = 53n

export async function showFailover(
  programs: Programs,
  store: Store,
  ports: readonly number[],
  http: string
): Promise<void> {
  const load = new Load()
  const report = async () => {
    const goal = load.done + COMMITS
    await programs.until('further commits', () => load.done >= goal)
    console.log(`  ${load.done} committed and ${load.failed} failed so far; the slowest took ${load.takeLongest()} ms`)
  }
  const kill = async (program: Program, role: string) => {
    console.log(`killing ${program.name}, ${role}`)
    await program.stop('SIGKILL')
    await programs.until(`the restart of ${program.name}`, () => program.pid)
    await report()
  }

  const first = await connect(ports[0]!)
  const open = await begin(first)
  first.close()
  console.log(`starting the load, and leaving the transaction ${open} open`)
  await load.start(ports)
  await report()
  if (store.leader) await kill(await programs.until('a leader of the store', store.leader), "the store's leader")
  else console.log('the store is yours, so its leader is not killed')
  const leader = await programs.until('a leader of the transaction', () => leaderOf(open, http))
  await kill(programs.all.find(({ name }) => name === leader)!, 'the node that leads the open transaction')
  await load.finish()
  const client = await connect(ports[0]!)
  await commit(client, open)
  console.log('the open transaction has survived, and is committed')

  // Only so many transactions are traced in each second, and the load may have used them up.
  await sleep(1_000)
  // The killed node had its spans in memory, so a new transaction has the more complete trace.
  const traced = await begin(client)
  await commit(client, traced)
  client.close()
  console.log(`see the trace of a transaction through gateway, node and store:
  http://${http}/ui/#/traces/${traced}
  npx node plugin/cli.ts tx trace ${traced} --at ${http}`)
}

async function connect(port: number): Promise<SeataClient> {
  const client = await SeataClient.connect({ port, applicationId: 'example', timeoutMs: 60_000 })
  await client.registerTM()
  await client.registerRM('stock')
  return client
}

async function begin(client: SeataClient): Promise<string> {
  const { xid } = await client.begin('order', 600_000)
  await client.register(xid, 'stock', BranchType.TCC)
  return xid
}

async function commit(client: SeataClient, xid: string): Promise<void> {
  const { globalStatus } = await client.commit(xid)
  if (globalStatus !== GlobalStatus.Committed) throw new Error(`the commit of ${xid} has the status ${globalStatus}`)
}

async function leaderOf(xid: string, http: string): Promise<string | null | undefined> {
  const fragment = Number(BigInt(xid.slice(xid.lastIndexOf(':') + 1)) >> FRAGMENT_BITS)
  const response = await fetch(`http://${http}/health/detail`)
  const { fragments } = (await response.json()) as { fragments: { fragment: number; leader: string | null }[] }
  return fragments.find((one) => one.fragment === fragment)?.leader
}
