// Makes the tables of the order benchmark for the READMEs, the manual and the benchmarks' page.
import { type Case, costRows, type Measurement, medianOf, slowdownOf, speedRows } from '../bench/order/figures.ts'
import { formatted } from '../bench/report.ts'
import { readResult } from '../bench/results.ts'
import { tableOf } from './table.ts'

export const ORDER_PARTS = ['order-postgres', 'order-mysql', 'order-peers']

/** The pages describe the current product, so they leave out the last release. */
function measurementOf(part: string): Measurement {
  const { sides, result } = readResult<Measurement['result']>(part)!
  return { sides, result: { cases: result.cases.filter(({ side }) => side !== 'released') } }
}

function table([head, ...rows]: string[][]): string {
  return tableOf(head!, rows)
}

export const ORDER_TABLES = {
  postgres: () => table(speedRows(measurementOf('order-postgres'))),
  mysql: () => table(speedRows(measurementOf('order-mysql'))),
  peers: () => table(speedRows(measurementOf('order-peers')))
}

/** Only for the order of three services. */
export function orderCosts(): string {
  const rows = ORDER_PARTS.flatMap((part, i) => {
    const { sides, result } = measurementOf(part)
    const [head, ...body] = costRows({
      sides,
      result: { cases: result.cases.filter(({ shape }) => shape === 'three') }
    })
    const named = body.map((row) => row.with(0, part.replace('order-', '')))
    return i === 0 ? [head!.with(0, 'setup'), ...named] : named
  })
  return table(rows)
}

const SUMMARY = {
  en: {
    head: ['the order runs', 'its time, with one caller', 'orders per second, with 32 callers'],
    sides: {
      plain: 'without a global transaction',
      xa: 'in a global transaction with XA',
      dbos: 'as a DBOS workflow, which is durable but not atomic'
    }
  },
  zh: {
    head: ['订单的执行方式', '单个调用方时的耗时', '32 个调用方时的每秒订单数'],
    sides: { plain: '不使用全局事务', xa: '使用 XA 全局事务', dbos: '作为 DBOS 工作流（持久，但不是原子的）' }
  }
}

export function orderSummary(language: keyof typeof SUMMARY): string {
  const { head, sides } = SUMMARY[language]
  const { cases } = measurementOf('order-postgres').result
  const cellsOf = (one: Case) => [
    `${formatted(slowdownOf(one, cases)!.median, 1)} ×`,
    formatted(
      medianOf(one.crowded, ({ perSecond }) => perSecond),
      0
    )
  ]
  const rows = Object.entries(sides).flatMap(([name, label]) =>
    cases.filter(({ shape, side }) => shape === 'three' && side === name).map((one) => [label, ...cellsOf(one)])
  )
  return tableOf(head, rows)
}
