// The ranking of rows and transactions that block others, and the search by the number of an XID.
import test from 'ava'
import { ConflictRanking, MAX_COUNTED, MAX_RANKED } from '../../../../tc-core/core/step/conflict-ranking.ts'
import { BranchType } from '../../../../tc-core/wire/messages/codes.ts'
import { GlobalBegin } from '../../../../tc-core/wire/messages/index.ts'
import { transactionId } from '../../../../tc-core/wire/xid.ts'
import { World } from '../views.ts'

const MINUTE = 60_000

test('refusals are ranked by row and by holder, also after the holder has ended', (t) => {
  const w = new World()
  const [batch, other] = [w.begin(10 * MINUTE), w.begin(10 * MINUTE)]
  w.at(batch, 'stock:1,2')
  w.at(other, 'stock:3')
  const refuse = (key: number, times: number) => {
    for (let i = 0; i < times; i++) w.register(w.begin(), BranchType.AT, { lockKey: `stock:${key}` })
  }
  refuse(1, 12)
  t.like(w.locks({ key: '1' }).items[0], { refusals: 12, waiting: { length: 10 } })
  w.pass(2 * MINUTE)
  refuse(2, 3)
  refuse(3, 13)
  w.commit(batch)
  const ranked = (range: number) => {
    const { refusals, rows, holders } = w.ask({ ask: 'conflicts', range })
    return [
      refusals,
      rows.map((row) => [row.key, row.refusals, row.holder]),
      holders.map((one) => [one.xid, one.refusals, one.last - one.first])
    ]
  }
  t.deepEqual(ranked(5 * MINUTE), [
    28,
    [
      ['3', 13, other],
      ['1', 12, batch],
      ['2', 3, batch]
    ],
    [
      [batch, 15, 2 * MINUTE],
      [other, 13, 0]
    ]
  ])
  t.is(ranked(MINUTE)[0], 16)
  w.at(other, 'stock:1')
  t.is(w.locks({ key: '1' }).items[0]!.refusals, undefined, 'the next holder has blocked nobody')
  t.throws(() => w.ask({ ask: 'conflicts', range: '5m' as never }), { message: 'the range is not a time' })
})

test('a hot row stands out among more rows than are counted, and an hour is kept', (t) => {
  const ranking = new ConflictRanking()
  for (let i = 0; i < 3 * MAX_COUNTED; i++) ranking.add(i % 100 === 0 ? 'hot' : `row ${i}`, `xid ${i}`, 0)
  const { refusals, rows, holders } = ranking.since(0)
  t.deepEqual(
    [refusals, rows.get('hot')?.refusals, rows.size, holders.size],
    [3 * MAX_COUNTED, 30, MAX_RANKED, MAX_RANKED]
  )
  for (let minute = 1; minute <= 100; minute++) ranking.add('row', 'xid', minute * MINUTE)
  t.is(ranking.since(0).refusals, 61)
})

test('a number finds its transaction, also a packed one, and a part of it finds none', (t) => {
  const w = new World({ packed: false })
  const number = String(transactionId(0, w.now, 2))
  const xid = `gone:8091:${number}`
  const message = { type: GlobalBegin.code, timeout: MINUTE, transactionName: 'tx' }
  w.begin()
  w.step({ kind: 'request', request: { client: w.client, message, proposed: xid } })
  const found = (name: string) => w.list({ xid: name }).map((one) => one.xid)
  t.deepEqual([found(number), found(number.slice(1)), found(`:${number}`)], [[xid], [], []])
  t.true(w.state.sessions.pack(w.state.sessions.get(xid)!))
  t.deepEqual(found(number), [xid])
})
