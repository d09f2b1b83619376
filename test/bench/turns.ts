// Pauses the servers that are not being measured, because their background work would slow the one that is.
import type { Server } from './servers.ts'

/** Ids of processes. Seata's raft group is not among them: after a pause it would elect a leader whose code is not warm. */
export const pausable = new Set<number>()
const paused = new Set<number>()

/** Null resumes all. Returns whether the server was paused until now. */
export function giveTurn(server: Pick<Server, 'pids'> | null): boolean {
  const wasPaused = server?.pids.some((pid) => paused.has(pid)) ?? false
  paused.clear()
  for (const pid of pausable) {
    if (server && !server.pids.includes(pid)) paused.add(pid)
    process.kill(pid, paused.has(pid) ? 'SIGSTOP' : 'SIGCONT')
  }
  return wasPaused
}
