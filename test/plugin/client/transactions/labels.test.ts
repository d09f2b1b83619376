// The values of labels, and the type of `label`. `npm run check` judges the types in this file.
import test from 'ava'
import type { FastifyRequest } from 'fastify'
import type { Client, Labels, Transaction } from '../../../../plugin/client/index.ts'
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

// A test double of 0.10 lacks `label`, and stands in wherever the client hands a transaction out.
const double: Transaction = {
  xid: 'test:1:1',
  isLauncher: true,
  signal: AbortSignal.any([]),
  setRollbackOnly() {},
  async commit() {},
  run: async (work) => work(double)
}
export const request: Pick<FastifyRequest, 'transaction'> = { transaction: double }
export const client: Pick<Client, 'current' | 'join' | 'transaction'> = {
  current: () => double,
  join: async (_xid, work) => work(double),
  transaction: async <T>(_options: unknown, work: (transaction: Transaction) => T | PromiseLike<T>) => work(double)
}

// A program of 0.11 calls `label` without a check, also with a value whose type is an interface.
interface Order {
  readonly order: number
}
export const program = ({ transaction }: FastifyRequest, order: Order) => transaction.label(order)

// So neither real signature is possible. When one of these errors goes away, `label` can get that signature.
type WithRequired = Omit<Transaction, 'label'> & { label(labels: Labels): void }
type WithOptional = Omit<Transaction, 'label'> & { label?(labels: Labels): void }
// @ts-expect-error the double could no longer be handed out
export const required: WithRequired = double
// @ts-expect-error the program could no longer call it
export const optional = (transaction: WithOptional) => transaction.label({ order: 4711 })
