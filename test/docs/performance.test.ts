// The tables of measurements say what the bench has left, and their ratios are taken within each round.
import test from 'ava'
import { ratioOf } from '../bench/report.ts'
import { addWorkloads, type PartResult } from '../bench/results.ts'
import type { Round } from '../bench/round.ts'
import { temporaryDirectory } from '../support/directory.ts'
import { fullTables } from './full-tables.ts'
import { read } from './markdown.ts'
import { comparison, gains, oneProcess } from './performance.ts'

test('docs/performance.md has at most 150 lines', (t) => {
  t.true(read('docs/performance.md').split('\n').length <= 150)
})

const ms = { p50: 1, p90: 2, p99: 3, max: 4 }

function round(server: string, number: number, txPerSecond: number): Round {
  return {
    ...{ workload: 'at', callers: 32, connections: 4, merge: true, rate: null, seconds: 5, transactions: 100 },
    ...{ txPerSecond, perSecond: [], latencyMs: ms, errors: 0, errorTexts: {}, refused: 0, refusalMs: ms, skipped: 0 },
    ...{ conflicts: 0, givenUp: 0, owed: 0, owedMost: 0, owedSeconds: 0, owedForEver: 0, owedMs: ms, repeated: 0 },
    ...{
      cpuSeconds: 1,
      bytesSent: 1,
      bytesReceived: 1,
      server,
      round: number,
      serverCpuSeconds: 1,
      roleCpuSeconds: {}
    },
    ...{ elsewhereCpuSeconds: 0, memory: null, appends: null, fsyncs: null, requests: null, snapshots: null },
    ...{ gcSeconds: null, heapBytes: null }
  }
}

/** The machine was slow in the second round, for both. */
const rounds = [
  ...[round('ours', 1, 200), round('peer', 1, 100), round('stub', 1, 400)],
  ...[round('ours', 2, 30), round('peer', 2, 10), round('stub', 2, 60)],
  ...[round('ours', 3, 400), round('peer', 3, 100), round('stub', 3, 800)]
]

const head: Omit<PartResult, 'result'> = {
  part: 'file',
  date: '2026-01-02T03:04:05.000Z',
  machine: {
    ...{
      cores: 2,
      cpu: 'some',
      memoryGb: 4,
      kernel: '1',
      node: 'v24',
      fileSystem: 'ext4',
      loadAverage: 0,
      commit: 'abc'
    }
  },
  sides: [{ name: 'ours', what: 'ours' }]
}

test('a ratio is the median of the ratios of each round, not the ratio of the medians', (t) => {
  t.deepEqual(ratioOf(rounds, 'ours', 'peer', 'tx/s'), { median: 3, min: 2, max: 4 })
  t.is(ratioOf(rounds, 'ours', 'nobody', 'tx/s'), null)
})

test('what one server adds to single requests is the median of the differences of each round, if both had the same rate', (t) => {
  const folder = temporaryDirectory(t)
  const timed = (server: string, number: number, p50: number, rate = 500) => ({
    ...{ ...round(server, number, 500), rate },
    requestMs: { ...ms, p50 }
  })
  const same = [timed('peer', 1, 1), timed('gateway', 1, 1.2), timed('peer', 2, 3), timed('gateway', 2, 3.1)]
  const other = [timed('peer', 1, 1), timed('gateway', 1, 1.2, 400)]
  const result = (rounds: Round[]) => ({ what: 'one', date: head.date, commit: 'abc', rounds })
  addWorkloads({ ...head, part: 'gateway' }, { 'at@500/s': result(same), 'at@50': result(other) }, folder)
  const page = fullTables(folder)
  t.regex(page, /\| at@500\/s \| gateway \| 2\.150 \(1\.200–3\.100\) \| 0\.150 \(0\.100–0\.200\) \|/)
  t.notRegex(page, /\| at@50 \| gateway \| 1\.200/)
})

test('a page is made of results: figures, ratios, the share of the floor', (t) => {
  const folder = temporaryDirectory(t)
  t.regex(fullTables(folder), /Not measured yet/)
  addWorkloads(head, { at: { what: 'one', date: head.date, commit: 'abc', rounds } }, folder)
  const alone = (round: Round) => ({ flushMs: { p50: 0.1, p99: 0.2, max: 10 * round.round }, crcMbPerSecond: 3000 })
  const timed = rounds.map((round) => ({ ...round, alone: alone(round) }))
  addWorkloads(head, { tcc: { what: 'two', date: head.date, commit: 'def', rounds: timed } }, folder)
  const page = fullTables(folder)
  t.regex(
    page,
    /\| at \| 200 \(30–400\) \| 100 \(10–100\) \| 400 \(60–800\) \| 3\.00 \(2\.00–4\.00\) × \| 50 % \| 17 % \|/
  )
  t.regex(page, /\| tcc \|/)
  t.regex(page, /disk flush p50 0\.10, p99 0\.20, maximum 20\.00 \(10\.00–30\.00\) ms; CRC-32 on one core 3,000 MB\/s/)
  t.regex(page, /Commit abc, def; medians of 3 rounds/)
})

test('every mode of the Java server is compared with what of ours does its work', (t) => {
  const folder = temporaryDirectory(t)
  const all = [
    ...[round('ours', 1, 9000), round('ours etcd', 1, 3000), round('peer db', 1, 300), round('peer raft', 1, 1000)],
    round('peer file', 1, 2000),
    ...[round('ours', 2, 9000), round('ours etcd', 2, 3000), round('peer db', 2, 300), round('peer raft', 2, 1000)]
  ]
  addWorkloads({ ...head, part: 'db' }, { at: { what: 'one', date: head.date, commit: 'abc', rounds: all } }, folder)
  const page = gains('en', folder)
  t.regex(page, /\| db \| 300 → 9,000 \(30\.0 ×\) \| 3 → 3 \| 10\.00 → 10\.00 \|/)
  t.regex(page, /\| raft \| 1,000 → 3,000 \(3\.0 ×\) \|/)
  const performance = fullTables(folder)
  t.regex(performance, /\| ours \/ peer db \| ours etcd \/ peer raft \|/)
  t.regex(performance, /\| 30\.00 × \| 3\.00 × \|/)
  t.regex(comparison(folder), /\| Seata, file mode \| 2,000 .*Commit abc,/s)

  const single = (commit: string) => {
    const rounds = [round('plain', 1, 500), round('TLS', 1, 400)]
    addWorkloads({ ...head, part: 'tls-peak' }, { at: { what: 'one', date: head.date, commit, rounds } }, folder)
    return oneProcess(folder)
  }
  t.regex(single('abc'), /\| one \| 500 \| 1.0 \| 3.0 \| 400 \|/)
  t.is(single('def'), 'Not measured at commit abc.')
})
