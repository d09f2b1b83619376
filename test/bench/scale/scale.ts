// `npm run bench -- scale`: how the throughput of a cluster grows with its nodes, in a simulation. See test/bench/results/README.md.
import { parseArgs } from 'node:util'
import { WORKLOADS, type Workload } from './load.ts'
import { checkPrices } from './prices.ts'
import { simulate } from './simulation.ts'

const CALLERS_PER_NODE = 128
const HOT_ROW_CALLERS = 64

const OPTIONS = {
  only: { type: 'string', default: 'tcc,tables,hot,order' },
  nodes: { type: 'string', default: '3,6,12' },
  seed: { type: 'string', default: '1' },
  'lock-wait': { type: 'string' },
  fragments: { type: 'string', default: '1' },
  uneven: { type: 'boolean', default: false },
  events: { type: 'boolean', default: false },
  prices: { type: 'boolean', default: false }
} as const

/** Returns false if the options are wrong. */
export async function measureScale(args: string[]): Promise<boolean> {
  const { values } = parseArgs({ args, options: OPTIONS })
  const workloads = values.only.split(',') as Workload[]
  const sizes = values.nodes.split(',').map(Number)
  if (!workloads.every((name) => name in WORKLOADS) || !sizes.every((n) => Number.isInteger(n) && n > 0)) {
    console.error(`--only is a list of ${Object.keys(WORKLOADS)}, and --nodes a list of whole numbers`)
    return false
  }
  if (values.prices) return checkPrices(workloads, sizes)
  console.log(
    '| workload | nodes | tx/s | times | busiest node | µs of nodes | socket writes | spread tables | failed | refusals |'
  )
  console.log('| --- '.repeat(10).concat('|'))
  for (const workload of workloads) {
    let first = 0
    for (const nodes of sizes) {
      const isRow = workload === 'row'
      const { txPerSecond, busiest, nodeUs, writes, spread, failed, refusals } = await simulate({
        workload,
        nodes,
        callers: isRow ? HOT_ROW_CALLERS : CALLERS_PER_NODE * nodes,
        window: isRow ? 30 : 10,
        fragments: Number(values.fragments),
        ...(values['lock-wait'] && { settings: { lockWait: Number(values['lock-wait']) } }),
        isUneven: values.uneven,
        seed: Number(values.seed),
        ...(values.events && { tell: console.log })
      })
      first ||= txPerSecond
      const ratios = [txPerSecond / first, busiest].map((n) => n.toFixed(2))
      const costs = [
        Math.round(nodeUs),
        writes.toFixed(1),
        spread,
        `${(100 * failed).toFixed(1)} %`,
        refusals.toFixed(1)
      ]
      console.log(`| ${[workload, nodes, Math.round(txPerSecond), ...ratios, ...costs].join(' | ')} |`)
    }
  }
  return true
}
