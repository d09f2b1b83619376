// The order of a request's statements on its one connection.
import test from 'ava'
import { readSql } from '../../../../plugin/client/databases/sql/sql.ts'
import { Turns } from '../../../../plugin/client/xa/turns.ts'
import { TestClock } from '../../../support/clock.ts'

test('a local transaction that begins late does not hold up the one whose table it needs', async (t) => {
  const turns = new Turns('postgres', TestClock.automatic(), 10_000, Error)
  const sender = () => ({ protectsReads: false, hasSnapshot: false })
  const [holder, idle, late] = [sender(), sender(), sender()]
  const order: object[] = []
  const { effects } = readSql('SELECT * FROM stock FOR UPDATE', 'postgres')
  const lock = (one: typeof holder) => turns.run({ sender: one, effects }, async () => order.push(one))
  await turns.begin(holder)
  await lock(holder)
  await turns.begin(idle)
  await Promise.all([turns.begin(late).then(() => lock(late)), lock(holder).then(() => turns.end(holder))])
  t.is(order.indexOf(late), 2)
})
