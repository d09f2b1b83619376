// Runs a cluster under load while one node after the other fails, and checks the result with the judge.

import type { ExecutionContext } from 'ava'
import { freeze } from '../support/freeze.ts'
import type { Cluster } from './cluster.ts'
import { Judge } from './judge.ts'
import { Load } from './load.ts'

const CALLERS = 32
/** Number of transactions before each failure, and during it. */
const TRANSACTIONS = 200

export interface JudgedLoad {
  readonly load: Load
  readonly judge: Judge
  readonly running: Promise<void>
}

export function startLoad(t: ExecutionContext, port: number, callers = CALLERS): JudgedLoad {
  const judge = new Judge()
  const load = new Load(port, judge, 7)
  t.teardown(() => load.kill())
  return { load, judge, running: load.run(callers) }
}

/** Starts three nodes and a gateway, sends the signals to the nodes in turn, and asserts that no request failed and nothing is left over. */
export async function judged(
  t: ExecutionContext,
  cluster: Cluster,
  failures: readonly NodeJS.Signals[]
): Promise<void> {
  for (const name of ['n1', 'n2', 'n3']) await cluster.node(name)
  const gateway = await cluster.gateway()
  await cluster.settled()
  const { load, judge, running } = startLoad(t, gateway.port)
  const more = (when: string) => load.more(TRANSACTIONS, when)
  for (const [i, signal] of failures.entries()) {
    await more(`before failure ${i}`)
    const node = cluster.nodes.get(`n${(i % 3) + 1}`)!
    if (signal === 'SIGSTOP') await freeze(node.process.child.pid!)
    else await node.process.kill(signal)
    await more(`after ${signal} of ${node.name}`)
    if (signal === 'SIGSTOP') node.process.child.kill('SIGCONT')
    else await cluster.node(node.name, node.link)
    await cluster.settled()
  }
  await conclude(t, cluster, { load, judge, running })
  t.is(load.lost, 0, `requests without an answer: ${load.lastError}`)
}

/** Stops the load, and asserts that the judge finds nothing, and that nothing is left over. */
export async function conclude(
  t: ExecutionContext,
  cluster: Pick<Cluster, 'empty'>,
  { load, judge, running }: JudgedLoad
): Promise<void> {
  load.stop()
  await running
  await cluster.empty()
  t.deepEqual(judge.verdict(), [])
  t.log(`${judge.transactions.size} transactions, ${judge.conflicts} conflicts`)
  await load.close()
}
