// The homes of rows. The expected homes are constants: a change for an existing cluster would let two transactions lock the same row.

import test from 'ava'
import { ALL_HERE, type InitialLayout, lockHomes } from '../../../tc-core/homes/lock-homes.ts'
import { homeIn, LockLayout } from '../../../tc-core/homes/lock-layout.ts'
import { SPREAD, tableHomes } from '../../../tc-core/homes/table-homes.ts'
import { slowTest } from '../../support/slow-test.ts'

const DB = 'jdbc:mysql://db/shop'
const KEYS = Array.from({ length: 9 }, (_, i) => String(i + 1))

const placed = (birth: InitialLayout) => {
  const homes = lockHomes(birth)
  return KEYS.map((pk) => homes.of(DB, 'account', pk)).join('')
}

/** How many of 10,000 rows each of 8 fragments guards. */
function shares(lockParts: number): number[] {
  const homes = lockHomes({ fragments: 8, lockParts })
  const counts = new Array<number>(8).fill(0)
  for (let pk = 0; pk < 10_000; pk++) counts[homes.of('r', 't', String(pk))]!++
  return counts
}

test('a row has one home, which never changes', (t) => {
  t.is(placed({ fragments: 8, lockParts: 0 }), '006201127', 'a cluster from before there were parts')
  t.is(placed({ fragments: 8, lockParts: 1 }), '555555555')
  t.is(placed({ fragments: 8, lockParts: 16 }), '135232060')
})

test('the rows of a table have one home, and tables have several', (t) => {
  const homes = lockHomes({ fragments: 8, lockParts: 1 })
  t.deepEqual(
    ['account', 'orders', 'stock', 't5', 't6', 't7'].map((table) => homes.of(DB, table, '1')),
    [5, 6, 6, 7, 6, 0]
  )
  t.not(homes.of('jdbc:mysql://other/shop', 'account', '1'), homes.of(DB, 'account', '1'))
})

slowTest('the more parts a table has, the more evenly its rows are spread', (t) => {
  for (const [lockParts, least] of [
    [16, 600],
    [1024, 1000],
    [0, 1150]
  ] as const) {
    t.true(Math.min(...shares(lockParts)) > least, `${lockParts} parts: ${shares(lockParts)}`)
  }
})

slowTest('the cache of homes is limited, and a table keeps its home after it was evicted', (t) => {
  const homes = lockHomes({ fragments: 8, lockParts: 1 })
  for (let i = 0; i < 10_000; i++) homes.of('r', `t${i}`, '')
  const long = 't'.repeat(100_000)
  t.is(homes.of('r', long, '1'), homes.of('r', long, '2'))
  t.is(homes.of(DB, 'account', '1'), 5)
})

test('a table has no single home if it has several parts, or was spread; one that moves has its new home at once', (t) => {
  const layout = new LockLayout()
  const homeWith = (fragments: number, lockParts: number) => tableHomes({ fragments, lockParts }, layout)('db', 't')
  t.is(homeWith(8, 1), lockHomes({ fragments: 8, lockParts: 1 }).of('db', 't', ''))
  t.deepEqual([homeWith(8, 2), homeWith(8, 0), homeWith(1, 1)], [SPREAD, SPREAD, 0])
  const table = { resourceId: 'db', table: 't', homes: [1, 2], rate: 0 }
  layout.adopt({ version: 1, tables: [{ ...table, move: null }] })
  t.is(homeWith(8, 1), SPREAD)
  layout.adopt({ version: 2, tables: [{ ...table, move: { version: 2, from: [1, 2], to: [9] } }] })
  t.is(homeWith(8, 2), 9)
})

test('the homes of the rows of a spread table never change, because stored layouts depend on them', (t) => {
  const homes = ['1', '2', '3', '4711', 'é'].map((pk) => homeIn([3, 5, 8], ALL_HERE, 'db', 't', pk))
  t.deepEqual(homes, [8, 5, 5, 5, 8])
})
