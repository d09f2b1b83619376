// Reads the CPU limit of this process from Linux's control groups, where containers and systemd set it.
import { readFileSync } from 'node:fs'
import { posix } from 'node:path'

function readOrEmpty(path: string): string {
  try {
    return readFileSync(path, 'utf8')
  } catch {
    return ''
  }
}

/** In cores; Infinity if there is none. */
export function cpuLimit(read: (path: string) => string = readOrEmpty): number {
  const [, own = '/'] = /^0::(\/.*)$/m.exec(read('/proc/self/cgroup')) ?? []
  const version1 = ['quota', 'period'].map((name) => read(`/sys/fs/cgroup/cpu/cpu.cfs_${name}_us`)).join(' ')
  const limits = [version1, read('/sys/fs/cgroup/cpu.max'), read(posix.join('/sys/fs/cgroup', own, 'cpu.max'))]
  return Math.min(...limits.map(coresIn))
}

function coresIn(limit: string): number {
  const [quota = 0, period = 0] = limit.split(/\s+/).map(Number)
  return quota > 0 && period > 0 ? quota / period : Number.POSITIVE_INFINITY
}
