// `npm run bench:gate`: this checkout against the last release or `--base COMMIT`, in short alternating rounds. A loss of more than 15 % fails.
// With `--traces`, it measures what the traces of the console cost instead; `--java` does that for a gateway for Java servers.
// The last line is `N passed, N failed`.
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { checkout, RELEASED } from '../upgrade/released.ts'
import { isLoss, ratioOf, ratiosOf, spread } from './report.ts'
import { type Round, runRound } from './round.ts'
import { ours, type Server } from './servers.ts'
import { checkTraceCost } from './trace-cost.ts'

const { values } = parseArgs({
  options: {
    workload: { type: 'string', default: 'at' },
    rounds: { type: 'string', default: '8' },
    seconds: { type: 'string', default: '2' },
    traces: { type: 'boolean', default: false },
    java: { type: 'boolean', default: false },
    base: { type: 'string', default: RELEASED.at(-1)! }
  }
})

const LEAST = 0.85
const FIRST_WARMUP = 4
const WARMUP = 0.3

function end(passed: boolean): never {
  console.log(passed ? '1 passed, 0 failed' : '0 passed, 1 failed')
  process.exit(passed ? 0 : 1)
}

const rounds: Round[] = []

/** Another series of rounds, who is first changing; `number` goes on from series to series. The ratios of all rounds so far. */
async function series(servers: readonly Server[]): Promise<number[]> {
  const common = { callers: null, connections: null, merge: true, rate: null }
  for (let i = 0; i < Number(values.rounds); i++) {
    const number = rounds.length / servers.length + 1
    for (const server of number % 2 === 1 ? servers : servers.toReversed()) {
      const times = { warmup: number === 1 ? FIRST_WARMUP : WARMUP, seconds: Number(values.seconds) }
      const round = await runRound(server, { workload: values.workload, ...common, ...times }, number)
      if (round.errors > 0) {
        console.log(`${server.name}: ${JSON.stringify(round.errorTexts)}`)
        end(false)
      }
      rounds.push(round)
    }
    const [now, before] = servers.map(({ name }) => rounds.findLast((round) => round.server === name)!.txPerSecond)
    console.log(
      `  round ${number}: ${Math.round(now!)} and before ${Math.round(before!)} tx/s: ${(now! / before!).toFixed(2)}`
    )
  }
  return ratiosOf(rounds, 'ours', 'before', 'tx/s')
}

const folder = mkdtempSync(join(tmpdir(), 'seata-gate-'))
process.on('exit', () => rmSync(folder, { recursive: true, force: true }))
if (values.traces) end(await checkTraceCost(folder, values.workload, Number(values.rounds), values.java))
const { base } = values
console.log(`${values.workload}: ours as it is here beside ${base}`)
const servers = [await ours(folder).start(), await ours(folder, { name: 'before', cwd: checkout(base) }).start()]
let ratios = await series(servers)
// On a busy machine one series may say anything: a loss is believed when more rounds show it too.
if (spread(ratios)!.median < LEAST) {
  console.log(`a loss, it seems: ${spread(ratios)!.median.toFixed(2)}; once more`)
  ratios = await series(servers)
}
for (const server of servers) await server.stop()
const cpu = ratioOf(rounds, 'ours', 'before', 'server CPU s per 1,000 tx')!
const { median, min, max } = spread(ratios)!
console.log(
  `tx/s: ${median.toFixed(2)} of ${base} (${min.toFixed(2)} to ${max.toFixed(2)}); CPU per transaction: ${cpu.median.toFixed(3)} (${cpu.min.toFixed(3)} to ${cpu.max.toFixed(3)})`
)
const lost = isLoss(ratios, LEAST)
if (lost) console.log(`a loss of more than ${Math.round((1 - LEAST) * 100)} %`)
end(!lost)
