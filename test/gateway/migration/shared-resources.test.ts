// Which groups have to move together, because they lock rows of the same resources.
import test from 'ava'
import { SharedResources, type Use, unitOf } from '../../../gateway/migration/shared-resources.ts'
import type { LinkRequest } from '../../../tc-core/link/contract.ts'
import { statusQuery } from '../../../tc-core/link/own-requests.ts'
import { stopwatch } from '../../support/measuring.ts'
import { bodyOf } from '../fake-upstream.ts'

const request = (bytes: Buffer): LinkRequest => ({
  ...statusQuery('', { answer() {}, refuse() {} }),
  bytes,
  start: 0,
  end: bytes.length
})
const branch = (xid: string, resourceId: string) =>
  bodyOf({ type: 11, xid, branchType: 0, resourceId, lockKey: 't:1', applicationData: '' })

test('gateways learn and tell which groups share a resource without its password', (t) => {
  const [begins, registers] = [new SharedResources(() => {}), new SharedResources(() => {})]
  begins.began('x1', 'orders')
  registers.registers(request(branch('x1', 'shop:Pw4711@tcp(db:3306)/shop')))
  const news = registers.takeNews()!
  t.notRegex(JSON.stringify(news), /Pw4711/)
  begins.hear(news)
  t.deepEqual(begins.uses, [['orders', 'shop:***@tcp(db:3306)/shop']])
})

test('a group locks rows through another gateway than the one where its transactions begin', (t) => {
  const learned: Use[] = []
  const [begins, registers] = [new SharedResources((use) => learned.push(use)), new SharedResources(() => {})]
  begins.began('x1', 'orders')
  registers.registers(request(branch('x1', 'db')))
  t.deepEqual(registers.uses, [], 'it does not know the group')
  begins.hear(registers.takeNews()!)
  t.deepEqual(begins.uses, [['orders', 'db']])
  t.deepEqual(learned, [['orders', 'db']])
  t.is(registers.takeNews(), null)
  registers.hear(begins.takeNews()!)
  t.deepEqual(registers.uses, begins.uses, 'now both know it, and one of them may end')
  t.is(registers.takeNews(), null, 'and it is not told again')
})

test('a registration that cannot be read is left to the upstream', (t) => {
  const resources = new SharedResources(() => {})
  resources.began('x1', 'orders')
  const bytes = branch('x1', 'db')
  for (let length = 2; length < bytes.length - 6; length++) resources.registers(request(bytes.subarray(0, length)))
  t.deepEqual(resources.uses, [])
})

test('a unit has all groups that share rows, also over several steps, and is found quickly among thousands', (t) => {
  const uses: Use[] = [
    ['a', 'r1'],
    ['b', 'r1'],
    ['b', 'r2'],
    ['__proto__', 'r2'],
    ['d', 'r3']
  ]
  t.deepEqual(unitOf(['a'], uses), [
    { group: 'a', because: null },
    { group: 'b', because: { resource: 'r1', group: 'a' } },
    { group: '__proto__', because: { resource: 'r2', group: 'b' } }
  ])
  const many = Array.from({ length: 50_000 }, (_, i): Use => [`g${i}`, 'db'])
  const within = stopwatch(t)
  t.is(unitOf(['g7'], many).length, many.length)
  within(2_000)
})
