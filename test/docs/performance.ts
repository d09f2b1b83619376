// Makes the measured tables of docs/performance.md and the READMEs from test/bench/results. All of them show one commit.
import { COUNTERPARTS, formatted, ratioOf, spreadOf } from '../bench/report.ts'
import { RESULTS, readResult } from '../bench/results.ts'
import type { Round } from '../bench/round.ts'
import { place } from './full-tables.ts'
import { tableOf } from './table.ts'

/** Seconds for 1,000 transactions are milliseconds for one. */
const CPU = 'server CPU s per 1,000 tx'

const SERVERS = {
  ours: 'fastify-seata, one process',
  'ours etcd': 'fastify-seata, three nodes on etcd',
  'peer db': 'Seata, db mode on MariaDB',
  'peer raft': 'Seata, raft mode, three servers',
  'peer file': 'Seata, file mode'
}

const TEXTS = {
  en: {
    intro: (cores: number) => `From Seata's server 2.0.0 to fastify-seata, on ${cores} cores:`,
    head: ["mode of Seata's server", 'transactions per second', 'p99 latency, ms', 'CPU per transaction, ms']
  },
  zh: {
    intro: (cores: number) => `从 Seata Server 2.0.0 换成 fastify-seata（${cores} 核）：`,
    head: ['Seata Server 的存储模式', '每秒事务数', 'p99 延迟（ms）', '每个事务的 CPU 时间（ms）']
  }
}

function median(rounds: readonly Round[], server: string, figure: string, digits = 0): string {
  const spread = spreadOf(rounds, server, figure)
  return spread === null ? '' : formatted(spread.median, digits)
}

function compared(folder: string) {
  const found = readResult('db', folder)!
  return { ...found, ...found.result.at! }
}

/** What users of each mode of Seata's server gain. */
export function gains(language: keyof typeof TEXTS, folder = RESULTS): string {
  const { rounds, machine } = compared(folder)
  const rows = Object.entries(COUNTERPARTS).map(([peer, ours]) => {
    const change = (figure: string, digits = 0) =>
      [peer, ours].map((server) => median(rounds, server, figure, digits)).join(' → ')
    const times = formatted(ratioOf(rounds, ours, peer, 'tx/s')!.median, 1)
    return [peer.replace('peer ', ''), `${change('tx/s')} (${times} ×)`, change('p99 ms'), change(CPU, 2)]
  })
  const { intro, head } = TEXTS[language]
  return `${intro(machine.cores)}\n\n${tableOf(head, rows)}`
}

export function comparison(folder = RESULTS): string {
  const found = compared(folder)
  const { rounds, commit } = found
  const rows = Object.entries(SERVERS).map(([server, name]) => {
    const { min, max } = spreadOf(rounds, server, 'tx/s')!
    return [
      name,
      `${median(rounds, server, 'tx/s')} (${formatted(min, 0)}–${formatted(max, 0)})`,
      median(rounds, server, 'tx/s, phase two included'),
      median(rounds, server, 'p50 ms', 1),
      median(rounds, server, 'p99 ms', 1),
      median(rounds, server, CPU, 2),
      median(rounds, server, 'resident MB')
    ]
  })
  const head = ['server', 'tx/s (range)', 'tx/s with phase two', 'p50 ms', 'p99 ms', 'CPU ms per tx', 'memory MB']
  return `${tableOf(head, rows)}\n\n${howMeasured(rounds)} Commit ${commit}, ${place(found)}`
}

/** Results of another commit than the comparison's are not shown. */
export function oneProcess(folder = RESULTS): string {
  const { commit } = compared(folder)
  const workloads = Object.values(readResult('tls-peak', folder)?.result ?? {}).filter((one) => one.commit === commit)
  if (workloads.length === 0) return `Not measured at commit ${commit}.`
  const rows = workloads.map(({ what, rounds }) => [
    what,
    median(rounds, 'plain', 'tx/s'),
    median(rounds, 'plain', 'p50 ms', 1),
    median(rounds, 'plain', 'p99 ms', 1),
    median(rounds, 'TLS', 'tx/s')
  ])
  const head = ['transaction', 'tx/s', 'p50 ms', 'p99 ms', 'tx/s with TLS']
  return `${tableOf(head, rows)}\n\n${howMeasured(workloads[0]!.rounds)}`
}

function howMeasured(rounds: readonly Round[]): string {
  const { callers, seconds } = rounds[0]!
  return `Medians of ${Math.max(...rounds.map(({ round }) => round))} rounds of ${Math.round(seconds)} s, with ${callers} callers.`
}
