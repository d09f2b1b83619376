// The alert rules of examples/prometheus pass their unit tests in the real promtool.
import { spawnSync } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import test from 'ava'
import { names } from '../../examples/tracing/grafana/panels.ts'
import { temporaryDirectory } from '../support/directory.ts'

const cwd = join(import.meta.dirname, '../../examples/prometheus')

test('promtool passes the tests of the alert rules', (t) => {
  const { status, stdout, stderr } = spawnSync('promtool', ['test', 'rules', 'rules.test.yml'], {
    cwd,
    encoding: 'utf8'
  })
  t.is(status, 0, stdout + stderr)
})

test('the panel of open problems says "none" only while a process answers', (t) => {
  const { expr } = names('', ['max by (kind) (problems) > 0', 'kind'], 'problems').targets![0]!
  const promql_expr_test = ['none', 'clocks', 'no process answers'].map((kind, minute) => ({
    expr,
    eval_time: `${minute}m`,
    exp_samples: [{ labels: `{kind="${kind}"}`, value: Math.min(minute, 1) }]
  }))
  const input_series = [{ series: 'problems{kind="clocks"}', values: '0 1 stale' }]
  const file = join(temporaryDirectory(t), 'test.yml')
  writeFileSync(file, JSON.stringify({ tests: [{ interval: '1m', input_series, promql_expr_test }] }))
  const { status, stdout, stderr } = spawnSync('promtool', ['test', 'rules', file], { encoding: 'utf8' })
  t.is(status, 0, stdout + stderr)
})
