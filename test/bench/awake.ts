// Keeps the cores from sleeping. In a virtual machine, a core without work returns to the host, and a busy host may take milliseconds to run it again. Each
// hop between processes then measures the host. A loop of the lowest priority prevents that, and gives way to any other process at once.
import { execFileSync, spawn } from 'node:child_process'
import { availableParallelism } from 'node:os'

/** Their process ids. */
export const spinners = new Set<number>()

/** The loops end with this process, however it ends. Throws if `chrt` or `taskset` is missing or not allowed. */
export function keepAwake(): void {
  const loop = `while kill -0 ${process.pid}; do n=0; while [ $((n += 1)) -lt 100000 ]; do :; done; done`
  for (let core = 0; core < availableParallelism(); core++) {
    const shell = ['--idle', '0', 'taskset', '-c', String(core), 'sh', '-c']
    execFileSync('chrt', [...shell, 'true'])
    const child = spawn('chrt', [...shell, loop], { stdio: 'ignore' })
    child.unref()
    spinners.add(child.pid!)
  }
}
