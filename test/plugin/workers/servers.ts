// Starts commands with workers for tests, and finds the workers.
import { randomUUID } from 'node:crypto'
import type { ExecutionContext } from 'ava'
import type { ClientView } from '../../../gateway/operations/operations.ts'
import type { ClusterNodeHealth } from '../../../tc-core/node/cluster-node.ts'
import type { SeataClient } from '../../client/client.ts'
import { eventually } from '../../support/eventually.ts'
import { connect, ServerProcess } from '../../support/processes.ts'
import { type Counts, countsOf } from '../../upgrade/contents.ts'

const ANY_PORTS = ['--port', '0', '--http-port', '0']

export class WorkersProcess extends ServerProcess {
  httpPort = 0
  readonly #workers: number

  constructor(t: ExecutionContext, workers: number, kv: string, more: readonly string[] = [], env = {}) {
    super(t, ['start', '--workers', String(workers), '--kv', kv, ...ANY_PORTS, ...more], env)
    this.#workers = workers
  }

  override async ready() {
    const ports = await super.ready()
    this.httpPort = ports.httpPort
    return ports
  }

  /** The process ids of the workers by their numbers, the latest one of each. */
  get pids(): ReadonlyMap<number, number> {
    const lines = this.stderr.split('\n').filter((line) => line.startsWith('{') && line.endsWith('}'))
    const known = lines.map((line) => JSON.parse(line) as { pid: number; worker?: number; reason?: string })
    return new Map(known.flatMap(({ worker, pid, reason }) => (worker && !reason ? [[worker, pid] as const] : [])))
  }

  async get<Answer>(path: string): Promise<Answer> {
    return (await (await fetch(`http://127.0.0.1:${this.httpPort}${path}`)).json()) as Answer
  }

  /**
   * The nodes of all workers, as they see themselves. Any worker may get a request. One that has just been replaced knows no nodes yet, and the others
   * may not reach it yet, so this asks until all have answered.
   */
  async nodes(): Promise<ClusterNodeHealth[]> {
    let all: ClusterNodeHealth[] = []
    const ask = async () => {
      const { nodes = [] } = await this.get<{ nodes?: { node: string }[] }>('/health/detail')
      all = await Promise.all(nodes.map(({ node }) => this.get<ClusterNodeHealth>(`/nodes/${node}/health/detail`)))
      return all.length === this.#workers && all.every((node) => 'fragments' in node)
    }
    await eventually(() => ask().catch(() => false), 'an answer of every worker')
    return all
  }

  /** What the leaders of all fragments have. */
  async counts(): Promise<Counts> {
    const fragments = (await this.nodes()).flatMap((node) => node.fragments)
    return countsOf(fragments.filter(({ role }) => role === 'leader'))
  }
}

/**
 * Connects TMs until every worker has one. Returns all of them, with the numbers of their workers. Which worker gets a connection cannot be foreseen:
 * one that is busy misses its turn.
 */
export async function connectToAll(t: ExecutionContext, at: { port: number; httpPort: number }, workers: number) {
  const clients: { client: SeataClient; worker: number }[] = []
  while (new Set(clients.map(({ worker }) => worker)).size < workers) {
    const applicationId = randomUUID()
    const client = await connect(t, { port: at.port, applicationId })
    await client.registerTM()
    let gateway: string | undefined
    await eventually(async () => {
      const answer = await fetch(`http://127.0.0.1:${at.httpPort}/api/v1/clients`)
      const { items = [] } = (await answer.json()) as { items?: ClientView[] }
      gateway = items.find(({ application }) => application === applicationId)?.gateway
      return gateway !== undefined
    }, 'the client being listed')
    clients.push({ client, worker: Number(gateway!.split('-').at(-1)) })
    if (clients.length > 100) throw new Error('a worker gets no connections')
  }
  return clients
}

export function lives(pid: number): boolean {
  try {
    process.kill(pid, 0)
    return true
  } catch {
    return false
  }
}

export function ended(pids: Iterable<number>): Promise<void> {
  return eventually(() => ![...pids].some(lives), 'the end of all workers')
}
