// Kills a node and then the store's leader while customers order, and shows the trace of an order that had to wait.
import { createClient } from '../../plugin/client/index.ts'
import { Customers, order } from './customers.ts'
import type { Program, Programs } from './programs.ts'
import type { Store } from './stores.ts'

/** So many commits show that the cluster works. */
const COMMITS = 20
/** The bits above these in a transaction id are the number of its fragment. */
const FRAGMENT_BITS = 53n

/** `port` is the Seata port of one gateway, and `http` the address of its console. */
export async function showFailover(
  programs: Programs,
  store: Store,
  { urls, port, http }: { urls: readonly string[]; port: number; http: string }
): Promise<void> {
  const { xid: open, commit } = await beginDeposit(port)
  console.log(`starting to order, and leaving the transaction ${open} open`)
  const load = new Customers(urls, (xid) => programs.until('a leader', () => leaderOf(xid, http)))
  const report = async () => {
    await programs.until('the restart', () => programs.all.every(({ pid }) => pid))
    const goal = load.done + COMMITS
    await programs.until('further commits', () => load.done >= goal)
    console.log(`  ${load.done} committed and ${load.failed} failed so far; the slowest took ${load.slowestMs} ms`)
    load.slowestMs = 0
  }
  const kill = (program: Program, role: string) => {
    console.log(`killing ${program.name}, ${role}`)
    return program.stop('SIGKILL')
  }

  await report()
  const leader = await programs.until('a leader of the transaction', () => leaderOf(open, http))
  await kill(programs.all.find(({ name }) => name === leader)!, 'the node that leads the open transaction')
  await report()
  if (store.leader) await kill(await programs.until('a leader of the store', store.leader), "the store's leader")
  else console.log('the store is yours, so its leader is not killed')
  const { xid, traceId } = await order(urls[0]!)
  await report()
  await commit()
  const spread = [...load.doneByNode].sort().map(([node, count]) => `${count} on ${node}`)
  console.log(`the open transaction has survived, and is committed
${load.done} orders committed (${spread.join(', ')}), and ${load.failed} failed
see the trace of the first order after the last kill:
  http://${http}/ui/#/traces/${xid}
  node plugin/cli.ts tx trace ${xid} --at ${http}`)
  if (traceId) console.log(`  in your tracing backend, the trace ${traceId}`)
  console.log(`orders go on; watch them at http://${http}/ui/`)
}

/** Begins a transaction with one branch, which stays open until `commit` is called. */
async function beginDeposit(port: number): Promise<{ xid: string; commit(): Promise<void> }> {
  const client = await createClient({ applicationId: 'example', servers: [`127.0.0.1:${port}`] })
  const deposit = client.tcc('wallet', { fence: false, prepare() {}, commit() {}, rollback() {} })
  const begun = Promise.withResolvers<string>()
  const mayCommit = Promise.withResolvers<void>()
  const committed = client.transaction({ name: 'deposit', timeout: 600_000 }, async ({ xid }) => {
    await deposit(undefined)
    begun.resolve(xid)
    await mayCommit.promise
  })
  committed.catch(begun.reject)
  const commit = () => {
    mayCommit.resolve()
    return committed.finally(() => client.close())
  }
  return { xid: await begun.promise, commit }
}

async function leaderOf(xid: string, http: string): Promise<string | null | undefined> {
  const fragment = Number(BigInt(xid.slice(xid.lastIndexOf(':') + 1)) >> FRAGMENT_BITS)
  const response = await fetch(`http://${http}/health/detail`)
  const { fragments } = (await response.json()) as { fragments: { fragment: number; leader: string | null }[] }
  return fragments.find((one) => one.fragment === fragment)?.leader
}
