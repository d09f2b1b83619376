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
  const groups = own.split('/').map((_, depth, names) => posix.join('/sys/fs/cgroup', ...names.slice(0, depth + 1)))
  return Math.min(...[version1, ...groups.map((group) => read(`${group}/cpu.max`))].map(coresIn))
}

function coresIn(limit: string): number {
  const [quota = 0, period = 0] = limit.split(/\s+/).map(Number)
  return quota > 0 && period > 0 ? quota / period : Number.POSITIVE_INFINITY
}
