// How busy this process is. JavaScript runs on one core, so at 100 percent the process can do no more, however many
// cores there are.
import { performance } from 'node:perf_hooks'
import { cpuLimit } from './cpu-limit.ts'

/** Returns a function that says how much of the time since its last call the event loop was at work (percent). */
export function measureBusy(): () => number {
  let last = performance.eventLoopUtilization()
  return () => {
    const now = performance.eventLoopUtilization()
    const { utilization } = performance.eventLoopUtilization(now, last)
    last = now
    return Math.round(utilization * 100)
  }
}

/** In ms: the clock, and the CPU time of the main thread and of all threads. */
type CpuTimes = Readonly<Record<'at' | 'main' | 'all', number>>

function cpuTimes(): CpuTimes {
  const ms = ({ user, system }: NodeJS.CpuUsage) => (user + system) / 1000
  return { at: performance.now(), main: ms(process.threadCpuUsage()), all: ms(process.cpuUsage()) }
}

/**
 * Returns a function that says how much of its core, or of its CPU limit, the process has used since the last call
 * (percent). Unlike the time at work, this leaves out the waiting for a core that other programs use.
 */
export function measureCpu(cores: () => number = cpuLimit, read: () => CpuTimes = cpuTimes): () => number {
  let last = read()
  return () => {
    const before = last
    last = read()
    const used = Math.max(last.main - before.main, (last.all - before.all) / cores())
    return Math.round((100 * used) / Math.max(1, last.at - before.at))
  }
}
