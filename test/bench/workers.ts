// Measures how throughput grows with the workers of one command, when each of them has a fixed share of a core.
import { readFileSync } from 'node:fs'
import type { Round } from './round.ts'
import { ours, type Server, type Side } from './servers.ts'
import { peaks, type Run, warmUp, withShares } from './shares.ts'

const WORKERS = [1, 2, 4]
const WORKLOADS = ['empty', 'tcc', 'tables']

/** A coordinator whose workers count separately from the process that has the store. */
function withWorkers(root: string, workers: number): Side {
  const side = ours(root, { name: `${workers} workers`, options: ['--workers', String(workers)] })
  return {
    ...side,
    async start() {
      const server = await side.start()
      const [primary] = server.pids as [number]
      const children = childrenOf(primary)
      // Without workers, everything is in one process.
      const roles = children.length === 0 ? { workers: [primary], store: [] } : { workers: children, store: [primary] }
      return { ...server, pids: [primary, ...children], roles }
    }
  }
}

function childrenOf(pid: number): number[] {
  return readFileSync(`/proc/${pid}/task/${pid}/children`, 'utf8').trim().split(' ').filter(Boolean).map(Number)
}

/** @param root where the stores are */
export async function measureWorkers(root: string, points: number, rounds: number, run: Run): Promise<Round[]> {
  const servers: Server[] = []
  for (const workers of WORKERS.slice(0, points)) servers.push(await withWorkers(root, workers).start())
  const measured: Round[] = []
  for (const workload of WORKLOADS) {
    await warmUp(servers, 'workers', workload, run)
    measured.push(...(await withShares(servers, 'workers', () => peaks(servers, 'workers', { workload, rounds }, run))))
  }
  for (const server of servers) await server.stop()
  return measured
}
