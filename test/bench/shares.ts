// Compares the peak throughput of servers with different numbers of processes, when each process has a fixed share of a core. All servers run at the
// same time and take turns, because the speed of a shared machine changes from minute to minute.
import { limitCpu } from './cgroup.ts'
import { cell, formatted, ratioOf, spread, spreadOf } from './report.ts'
import type { Table } from './results.ts'
import type { Round, RoundOptions } from './round.ts'
import type { Server } from './servers.ts'

/** Of one core, for each process. */
export const SHARE = 0.2
/** For each process. */
export const CALLERS = 256

export type Run = (server: Server, options: Partial<RoundOptions>) => Promise<Round>
/** The processes that are limited and counted. */
export type Role = 'workers' | 'nodes'

export const sizeOf = (server: Server, role: Role) => server.roles![role]!.length

/** CPU time per transaction (µs) of all processes with this role; of all roles if there is none. */
export function cpuOf({ roleCpuSeconds, serverCpuSeconds, transactions }: Round, role?: string): number {
  const seconds = role === undefined ? serverCpuSeconds : roleCpuSeconds[role]
  return ((seconds ?? 0) / transactions) * 1e6
}

/** Until the compilers of so many processes are done, more or less (s): they share the cores of this machine. */
export const warmupOf = (size: number) => 4 + 4 * size

const loadOf = (workload: string, size: number) => ({ workload, callers: CALLERS * size, connections: 4 * size })

/** Call this without limits: compilers would use up the shares for minutes. */
export async function warmUp(servers: readonly Server[], role: Role, workload: string, run: Run): Promise<void> {
  for (const server of servers) {
    const size = sizeOf(server, role)
    console.log(` ${size} ${role}, ${workload}, warm-up:`)
    await run(server, { ...loadOf(workload, size), warmup: warmupOf(size), seconds: 1 })
  }
}

export async function withShares<T>(servers: readonly Server[], role: Role, measure: () => Promise<T>): Promise<T> {
  const pids = servers.flatMap(({ roles }) => roles![role]!)
  const lift = limitCpu(pids, SHARE)
  if (!lift) throw new Error('no control groups can be made here: without fixed shares this says nothing')
  try {
    return await measure()
  } finally {
    lift()
  }
}

/** Closed loops. In the result, each server is named by its size. */
export async function peaks(
  servers: readonly Server[],
  role: Role,
  { workload, rounds, warmup = 2 }: { workload: string; rounds: number; warmup?: number },
  run: Run
): Promise<Round[]> {
  const all: Round[] = []
  for (let round = 1; round <= rounds; round++) {
    for (const server of servers) {
      const size = sizeOf(server, role)
      console.log(` round ${round}, ${size} ${role}, ${workload}:`)
      const result = await run(server, { ...loadOf(workload, size), warmup, seconds: 4 })
      all.push({ ...result, round, server: String(size) })
    }
  }
  return all
}

export function peaksTable(all: readonly Round[], role: Role): Pick<Table, 'head' | 'rows'> {
  const firsts = all.filter(({ round }) => round === 1)
  const rows = firsts.map(({ workload, server }) => {
    const rounds = all.filter((round) => round.workload === workload)
    const own = rounds.filter((round) => round.server === server)
    const median = (figure: string, digits: number) => formatted(spreadOf(own, server, figure)!.median, digits)
    return [
      `\`${workload}\``,
      server,
      median('tx/s', 0),
      `${cell(ratioOf(rounds, server, '1', 'tx/s'), 2)} ×`,
      median('p50 ms', 1),
      median('p99 ms', 1),
      formatted(spread(own.map((round) => cpuOf(round, role)))!.median, 0),
      String(own.reduce((sum, { errors }) => sum + errors, 0))
    ]
  })
  const cpu = `CPU µs of the ${role} per tx`
  return { head: ['workload', role, 'tx/s', 'compared with one', 'p50 ms', 'p99 ms', cpu, 'errors'], rows }
}
