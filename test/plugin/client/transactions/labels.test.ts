// The values of labels, and the type of `label`. `npm run check` judges the types in this file.
import test from 'ava'
import type { FastifyRequest } from 'fastify'
import { LabelSet } from '../../../../plugin/client/transactions/labels.ts'

test('an integer that JavaScript may have rounded is left out, with a warning', (t) => {
  const warnings: unknown[] = []
  const labels = new LabelSet((problem, details) => void warnings.push([/too large/.test(problem), details]))
  labels.add({ order: JSON.parse('1874203948571234567'), debt: -(2 ** 53) })
  labels.add({ text: '1874203948571234567', big: 1874203948571234567n, safe: Number.MAX_SAFE_INTEGER, price: 0.1 })
  t.deepEqual(warnings, [
    [true, { label: 'order' }],
    [true, { label: 'debt' }]
  ])
  t.deepEqual(labels.attributes, {
    'seata.label.text': '1874203948571234567',
    'seata.label.big': '1874203948571234567',
    'seata.label.safe': '9007199254740991',
    'seata.label.price': '0.1'
  })
})

// `label` also takes a value whose type is an interface.
interface Order {
  readonly order: number
}
export const program = ({ transaction }: FastifyRequest, order: Order) => transaction.label(order)
// @ts-expect-error labels have names
export const wrong = ({ transaction }: FastifyRequest) => transaction.label('4711')
