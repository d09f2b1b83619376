// The tables of measurements show one commit and the weakest workload, and their ratios follow from the figures beside them.
import test from 'ava'
import type { Machine } from '../bench/proc.ts'
import { writeResult } from '../bench/results.ts'
import { temporaryDirectory } from '../support/directory.ts'
import { gains } from './performance.ts'

const roundsOf = (server: string, rates: number[]) =>
  rates.map((txPerSecond, round) => ({
    server,
    round,
    txPerSecond,
    latencyMs: { p99: 3 },
    rssMb: 7,
    transactions: 1000,
    serverCpuSeconds: 1
  }))

/** The machine was slow in the second round, for both. */
const workload = (...ours: number[]) => ({ rounds: [...roundsOf('ours', ours), ...roundsOf('seata', [100, 10, 100])] })

function save(folder: string, part: string, commit: string): void {
  const sides = ['ours', 'seata'].map((name) => ({ name, what: name }))
  const result = { at: workload(200, 30, 400), tcc: workload(200, 20, 200), empty: workload(90, 9, 90) }
  writeResult({ part, date: '', machine: { commit, cores: 2 } as Machine, sides, result }, folder)
}

test('the README shows AT and the weakest workload, of one commit', (t) => {
  const folder = temporaryDirectory(t)
  save(folder, 'file', 'a')
  t.deepEqual(gains('en', false, folder).split('\n').slice(5), [
    '| file | one AT branch | 100 → 200 | 2.0 × (2.0–4.0) | 3 → 3 | 1.00 → 1.00 | 7 → 7 |',
    '| file | only begin and commit (smallest speed-up) | 100 → 90 | 0.9 × (0.9–0.9) | 3 → 3 | 1.00 → 1.00 | 7 → 7 |'
  ])
  save(folder, 'db', 'b')
  t.throws(() => gains('en', false, folder), { message: /different commits/ })
})
