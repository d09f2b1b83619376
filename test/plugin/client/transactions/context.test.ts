// Which transactions count as suspended for code that outlives them.
import test from 'ava'
import { Context } from '../../../../plugin/client/transactions/context.ts'

test('a suspended transaction counts as suspended only until it ends', (t) => {
  const context = new Context<any>()
  const outer = { xid: 'outer', isEnded: false }
  const inner = { xid: 'inner', isEnded: false }
  const place = context.within({ suspended: [outer, inner] }, () => context.place())
  const suspended = () => ['outer', 'inner', 'other'].filter((xid) => place.hasSuspended(xid))

  t.deepEqual(suspended(), ['outer', 'inner'])
  inner.isEnded = true
  t.deepEqual(suspended(), ['outer'])
  outer.isEnded = true
  t.deepEqual(suspended(), [])
  t.deepEqual(place.suspended, [])
})
