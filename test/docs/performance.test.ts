// The tables of measurements show one commit, and their ratios follow from the figures beside them.
import test from 'ava'
import type { Machine } from '../bench/proc.ts'
import { type Measured, readResult, writeResult } from '../bench/results.ts'
import { temporaryDirectory } from '../support/directory.ts'
import { read } from './markdown.ts'
import { comparison, gains } from './performance.ts'

const roundsOf = (server: string, rates: number[]) =>
  rates.map((txPerSecond, round) => ({
    server,
    round,
    txPerSecond,
    warmup: 1,
    seconds: 9,
    owedSeconds: server === 'seata' ? 10 : 0,
    latencyMs: { p99: 3 },
    rssMb: 7,
    transactions: 1000,
    serverCpuSeconds: 1
  }))

/** The machine was slow in the second round, for both. */
const workload = (...ours: number[]) => ({
  rounds: [...roundsOf('ours', ours), ...roundsOf('seata-slower', [40, 4, 40]), ...roundsOf('seata', [100, 10, 100])]
})

function save(folder: string, part: string, seata: string): void {
  const sides = ['ours', 'seata-slower', 'seata'].map((name) => ({ name, what: name }))
  const result = { at: workload(200, 30, 400), tcc: workload(200, 20, 200) }
  writeResult({ part, date: '', machine: { commit: 'a', cores: 2, seata } as Machine, sides, result }, folder)
}

test('the README shows the ratio of finished AT transactions for one version of Seata, and the manual also the rates', (t) => {
  const folder = temporaryDirectory(t)
  save(folder, 'file', '2.6.0')
  t.deepEqual(gains('en', folder).split('\n').slice(2), ['| file | one process | 4.0 × |'])
  t.is(
    comparison(folder).split('\n')[2],
    '| file | one process | AT | 100 → 200 | 50 → 200 | 4.0 × (4.0–8.0) | 3 → 3 | 1.00 → 1.00 | 7 → 7 |'
  )
  save(folder, 'db', '2.7.0')
  t.throws(() => gains('en', folder), { message: /different versions of Seata/ })
})

test('both READMEs name the gain of a Java application with 32 callers, as it was measured', (t) => {
  const { head, rows } = readResult<Record<string, Measured>>('stock')!.result.stock!.table
  const column = head.indexOf('answered deductions per second')
  const rateOf = (side: string) => parseInt(rows.find(([name]) => name === side)![column]!.replace(',', ''), 10)
  const gain = (rateOf('a gateway and three nodes on etcd') / rateOf('Seata, raft mode')).toFixed(1)
  t.is(/([\d.]+)\s+times\s+as\s+many\s+orders/.exec(read('README.md'))?.[1], gain)
  t.is(/raft 模式时的 ([\d.]+) 倍/.exec(read('README.zh-CN.md'))?.[1], gain)
})
