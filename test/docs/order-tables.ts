// Makes the tables of the order benchmark for the READMEs, the manual and the benchmarks' page.
import { type Case, costRows, type Measurement, medianOf, speedRows } from '../bench/order/figures.ts'
import { formatted } from '../bench/report.ts'
import { readResult } from '../bench/results.ts'
import { tableOf } from './table.ts'

const WRITE_PARTS = ['order-postgres', 'order-mysql', 'order-peers']
export const ORDER_PARTS = [...WRITE_PARTS, 'order-sagas', 'order-sagas-mysql']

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
  peers: () => table(speedRows(measurementOf('order-peers'))),
  sagas: () => table(speedRows(measurementOf('order-sagas'))),
  sagasMysql: () => table(speedRows(measurementOf('order-sagas-mysql')))
}

/** Only for the order of three services. */
export function orderCosts(): string {
  const rows = WRITE_PARTS.flatMap((part, i) => {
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

export function sagaCosts(): string {
  // One service runs a saga, so it has no called services.
  return table(costRows(measurementOf('order-sagas')).map((row) => row.toSpliced(3, 1)))
}

const SUMMARY = {
  en: {
    head: 'order',
    orders: {
      three: 'three services write, ours with XA',
      local: 'a saga of three SQL steps',
      external: 'a saga of three calls',
      failing: 'a saga that is compensated',
      checkout: 'a checkout: key, SQL, payment and message'
    }
  },
  zh: {
    head: '订单',
    orders: {
      three: '三个服务写入（我们使用 XA）',
      local: '三个 SQL 步骤的 Saga',
      external: '三次外部调用的 Saga',
      failing: '被补偿的 Saga',
      checkout: '结账：幂等键、SQL、支付和消息'
    }
  }
}

/** Each cell has the rate with 32 callers, and the time with one. */
export function orderSummary(language: keyof typeof SUMMARY): string {
  const { head, orders } = SUMMARY[language]
  const cases = ['order-postgres', 'order-sagas'].flatMap((part) => measurementOf(part).result.cases)
  const cellOf = ({ alone, crowded }: Case) => {
    const [rate, ms] = [medianOf(crowded, ({ perSecond }) => perSecond), medianOf(alone, ({ medianMs }) => medianMs)]
    return `${formatted(rate, 0)} (${formatted(ms, 0)} ms)`
  }
  const rows = Object.entries(orders).map(([name, label]) => [
    label,
    ...[name === 'three' ? 'xa' : 'ours', 'dbos', 'restate'].map((wanted) =>
      cellOf(cases.find(({ shape, side }) => shape === name && side === wanted)!)
    )
  ])
  return tableOf([head, 'fastify-seata', 'DBOS', 'Restate'], rows)
}
