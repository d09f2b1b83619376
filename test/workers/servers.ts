// Starts commands with workers for tests, and finds the workers.
import type { ExecutionContext } from 'ava'
import type { ClusterNodeHealth } from '../../tc-core/cluster/cluster-node.ts'
import { eventually } from '../support/eventually.ts'
import { ServerProcess } from '../support/processes.ts'
import { type Counts, countsOf } from '../upgrade/contents.ts'

const ANY_PORTS = ['--port', '0', '--http-port', '0']

export class WorkersProcess extends ServerProcess {
  httpPort = 0

  constructor(t: ExecutionContext, workers: number, kv: string, more: readonly string[] = [], env = {}) {
    super(t, ['start', '--workers', String(workers), '--kv', kv, ...ANY_PORTS, ...more], env)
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

  /** The nodes of the workers, as they see themselves. */
  async nodes(): Promise<ClusterNodeHealth[]> {
    const { nodes } = await this.get<{ nodes: { node: string }[] }>('/health/detail')
    return Promise.all(nodes.map(({ node }) => this.get<ClusterNodeHealth>(`/nodes/${node}/health/detail`)))
  }

  /** What the leaders of all fragments have. */
  async counts(): Promise<Counts> {
    const fragments = (await this.nodes()).flatMap((node) => node.fragments)
    return countsOf(fragments.filter(({ role }) => role === 'leader'))
  }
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
  return eventually(() => ![...pids].some(lives), 'the end of all workers', 10_000)
}
