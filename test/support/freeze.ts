// Freezes a process, as a long pause or a lost machine does.
import { readdirSync, readFileSync } from 'node:fs'
import { eventually } from './eventually.ts'

/**
 * Sends SIGSTOP, and resolves when every thread has stopped. The signal goes to one thread, and until that one gets a processor, the others keep answering.
 * SIGCONT ends it.
 */
export async function freeze(pid: number): Promise<void> {
  process.kill(pid, 'SIGSTOP')
  // Only Linux shows the threads.
  if (process.platform !== 'linux') return
  const threads = `/proc/${pid}/task`
  await eventually(
    () => readdirSync(threads).every((id) => isStopped(`${threads}/${id}`)),
    `the stop of process ${pid}`
  )
}

function isStopped(thread: string): boolean {
  try {
    return /^State:\s+T/m.test(readFileSync(`${thread}/status`, 'utf8'))
  } catch {
    // The thread has ended meanwhile, so the next list will not have it.
    return false
  }
}
