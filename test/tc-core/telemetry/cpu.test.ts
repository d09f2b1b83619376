// How much CPU time a process has, and has used.
import test from 'ava'
import { measureCpu } from '../../../tc-core/telemetry/busy.ts'
import { cpuLimit } from '../../../tc-core/telemetry/cpu-limit.ts'

test('the CPU limit is read from both versions of control groups', (t) => {
  const limit = (files: Record<string, string>) => cpuLimit((path) => files[path.replace('/sys/fs/cgroup/', '')] ?? '')
  t.is(limit({}), Infinity)
  t.is(limit({ 'cpu.max': 'max 100000\n' }), Infinity)
  t.is(limit({ 'cpu.max': '50000 100000\n' }), 0.5)
  t.is(limit({ '/proc/self/cgroup': '0::/a.slice/b.service\n', 'a.slice/cpu.max': '20000 100000\n' }), 0.2)
  t.is(limit({ 'cpu/cpu.cfs_quota_us': '-1\n', 'cpu/cpu.cfs_period_us': '100000\n' }), Infinity)
  t.is(limit({ 'cpu/cpu.cfs_quota_us': '150000\n', 'cpu/cpu.cfs_period_us': '100000\n' }), 1.5)
})

test('the main thread counts against a core, and all threads against the limit', (t) => {
  const used = (cores: number) => {
    const readings = [
      { at: 0, main: 0, all: 0 },
      { at: 1_000, main: 300, all: 450 }
    ]
    return measureCpu(
      () => cores,
      () => readings.shift()!
    )()
  }
  t.deepEqual([Infinity, 2, 0.5].map(used), [30, 30, 90])
})
