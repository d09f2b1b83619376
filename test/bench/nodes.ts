// Measures how a cluster grows with its nodes: the CPU time of a transaction when the load grows with the nodes, and the latency at several loads when
// each node has a fixed share of a core.
import { ourCluster } from './cluster-side.ts'
import { spreadOf } from './report.ts'
import type { Round } from './round.ts'
import type { Server } from './servers.ts'
import { CALLERS, peaks, type Run, sizeOf, warmUp, warmupOf, withShares } from './shares.ts'

export const NODES = [1, 2, 4, 8]
/** Clusters whose nodes get fixed shares. With more nodes, two cores would be the limit. */
const LIMITED_NODES = [1, 2, 4]
/** Transactions per second for each node, when only their CPU time counts. */
export const RATE = 120
/** Loads per node, as shares of the throughput of one node alone. */
export const LOADS = [0.15, 0.3, 0.5, 0.7]
/** The load of one node whose p99 larger clusters are compared at. */
export const COMPARED_LOAD = 0.7
/** Transactions per second for each node while the open loop is warmed up. */
const WARMUP_RATE = 500
/** Enough to keep all nodes busy. */
const FULL_CALLERS = 512
/** Seconds before each window on a hot table. A gateway relieves a node only after a whole sample of its load, which takes 5 s. */
export const HOT_WARMUP = 10
/** Nodes in the cluster on etcd, which shows what that store costs. */
export const ETCD_NODES = 4

/** One cluster without limits. */
export interface Costs {
  readonly nodes: number
  /** At {@link RATE} for each node. */
  readonly steady: Round
  /** With as many transactions as this machine can do. */
  readonly full: Round
}

/** Clusters whose nodes have fixed shares of a core. */
export interface Loaded {
  readonly nodes: number
  /** One of {@link LOADS}. */
  readonly load: number
  /** Transactions per second for each node. */
  readonly rate: number
  readonly rounds: readonly Round[]
}

export interface NodesMeasured {
  readonly costs: readonly Costs[]
  readonly etcd: Round
  /** Closed loops with fixed shares. */
  readonly peak: readonly Round[]
  readonly loaded: readonly Loaded[]
}

export interface NodesOptions {
  /** Numbers of nodes, at most; for a short look. */
  readonly points: number
  readonly rounds: number
  readonly run: Run
}

/** With a single table, all transactions would begin and lock their rows at one node. */
const WORKLOAD = 'tables'

const full = (run: Run, server: Server, nodes: number) =>
  run(server, { workload: WORKLOAD, callers: FULL_CALLERS, warmup: warmupOf(nodes), seconds: 4 })

async function costsOf(nodes: number, run: Run): Promise<Costs> {
  console.log(` ${nodes} nodes, without limits:`)
  const server = await ourCluster('redis', nodes).start()
  const most = await full(run, server, nodes)
  const steady = await run(server, {
    workload: WORKLOAD,
    callers: CALLERS * nodes,
    rate: RATE * nodes,
    warmup: 2,
    seconds: 8
  })
  await server.stop()
  return { nodes, steady, full: most }
}

async function costsOnEtcd(run: Run): Promise<Round> {
  console.log(` ${ETCD_NODES} nodes on etcd, without limits:`)
  const server = await ourCluster('etcd', ETCD_NODES).start()
  const round = await full(run, server, ETCD_NODES)
  await server.stop()
  return round
}

/** Open loops. @param most transactions per second of one node alone */
async function atLoads(servers: readonly Server[], most: number, { run, rounds }: NodesOptions): Promise<Loaded[]> {
  const loads = LOADS.flatMap((load) =>
    servers.map((server) => {
      const nodes = sizeOf(server, 'nodes')
      return { server, loaded: { nodes, load, rate: Math.round(load * most), rounds: [] as Round[] } }
    })
  )
  for (let round = 1; round <= rounds; round++) {
    for (const { server, loaded } of loads) {
      const { nodes, rate } = loaded
      console.log(` round ${round}, ${nodes} nodes, ${rate} tx/s each:`)
      const load = { workload: WORKLOAD, callers: CALLERS * nodes, rate: rate * nodes }
      loaded.rounds.push(await run(server, { ...load, warmup: 2, seconds: 3 }))
    }
  }
  return loads.map(({ loaded }) => loaded)
}

/** Small records take other paths through the code than large ones, and compiling these would use up the shares during the first rounds. */
async function warmUpOpenLoop(servers: readonly Server[], workload: string, run: Run): Promise<void> {
  for (const server of servers) {
    const nodes = sizeOf(server, 'nodes')
    console.log(` ${nodes} nodes, warm-up of the open loop:`)
    await run(server, { workload, callers: CALLERS * nodes, rate: WARMUP_RATE * nodes, warmup: 4 + nodes, seconds: 1 })
  }
}

/** Runs `measure` on warm clusters of all sizes whose nodes have fixed shares. */
async function withLimitedClusters<T>(
  { run, points }: NodesOptions,
  workload: string,
  measure: (servers: readonly Server[]) => Promise<T>
): Promise<T> {
  const servers: Server[] = []
  for (const nodes of LIMITED_NODES.slice(0, points)) servers.push(await ourCluster('redis', nodes).start())
  await warmUp(servers, 'nodes', workload, run)
  await warmUpOpenLoop(servers, workload, run)
  const measured = await withShares(servers, 'nodes', () => measure(servers))
  for (const server of servers) await server.stop()
  return measured
}

/** Closed loops on a single table. */
export function measureHotTable(options: NodesOptions): Promise<Round[]> {
  const { run, rounds } = options
  return withLimitedClusters(options, 'at', async (servers) => {
    // The code for rows of other fragments runs only under the limits, so it has not been compiled yet.
    await warmUp(servers, 'nodes', 'at', run)
    return peaks(servers, 'nodes', { workload: 'at', rounds, warmup: HOT_WARMUP }, run)
  })
}

export async function measureNodes(options: NodesOptions): Promise<NodesMeasured> {
  // First, because not every machine allows it.
  const limited = await withLimitedClusters(options, WORKLOAD, async (servers) => {
    const peak = await peaks(servers, 'nodes', { workload: WORKLOAD, rounds: options.rounds }, options.run)
    return { peak, loaded: await atLoads(servers, spreadOf(peak, '1', 'tx/s')!.median, options) }
  })
  const costs: Costs[] = []
  for (const nodes of NODES.slice(0, options.points)) costs.push(await costsOf(nodes, options.run))
  return { ...limited, costs, etcd: await costsOnEtcd(options.run) }
}
