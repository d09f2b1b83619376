// The alert rules of examples/prometheus pass their unit tests in the real promtool.
import { spawnSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import test from 'ava'

const cwd = join(import.meta.dirname, '../../examples/prometheus')

test('promtool passes the tests of the alert rules, and each rule fires in one', (t) => {
  const { status, stdout, stderr } = spawnSync('promtool', ['test', 'rules', 'rules.test.yml'], {
    cwd,
    encoding: 'utf8'
  })
  t.is(status, 0, stdout + stderr)
  const names = (file: string, pattern: RegExp) =>
    [...new Set([...readFileSync(join(cwd, file), 'utf8').matchAll(pattern)].map(([, name]) => name))].sort()
  t.deepEqual(names('rules.test.yml', /alertname: (\w+)\n +exp_alerts/g), names('rules.yml', /alert: (\w+)/g))
})
