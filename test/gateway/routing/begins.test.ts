// Where transactions begin: near the rows that they will lock, or in a batch with others.

import test from 'ava'
import type { Pending } from '../../../gateway/clients/pending.ts'
import { NO_VIEW } from '../../../gateway/nodes/cluster-view.ts'
import { openFragments } from '../../../gateway/nodes/open-fragments.ts'
import { ownNodes } from '../../../gateway/nodes/own-nodes.ts'
import { type BeginContext, Begins } from '../../../gateway/routing/begins.ts'
import { Ring } from '../../../gateway/routing/ring.ts'
import { Reader, Writer } from '../../../tc-core/base/bytes.ts'
import { SPREAD } from '../../../tc-core/homes/table-homes.ts'
import { BranchType } from '../../../tc-core/wire/messages/codes.ts'
import { isBadBody, writeBody } from '../../../tc-core/wire/messages/index.ts'

const ALL = [0, 1, 2, 3, 4, 5, 6, 7]
const DIALECT = { version: 1, shortMsg: false } as const
/** The fragment that guards each table. */
const HOMES = (_resourceId: string, name: string) => (name === 'spread' ? SPREAD : Number(name.slice(1)))
const GROUND: BeginContext = {
  open: ALL,
  upstream: {},
  ring: new Ring(ALL),
  homes: HOMES,
  waiting: 0
}

/** The begins of one gateway, on a clock that advances by 20 ms with each. */
class Script {
  readonly begins = new Begins()
  now = 1000
  #xids = 0

  begin(transactionName: string, more: Partial<BeginContext> = {}, applicationId = 'app') {
    const w = new Writer()
    const message: { type: number; [field: string]: unknown } = { type: 1, timeout: 60_000, transactionName }
    writeBody(w, message, DIALECT)
    const bytes = Buffer.from(w.written)
    this.now += 20
    const pending = { client: { applicationId }, bytes, start: 0, end: bytes.length, arrivedAt: this.now } as Pending
    const ground = { ...GROUND, ...more }
    const fragment = this.begins.pickFragment(pending, ground)
    pending.proposed = `10.0.0.1:8091:${++this.#xids}`
    if (ground.homes) this.begins.follow(pending)
    return { fragment, xid: pending.proposed }
  }

  registers(xid: string, lockKey: string, cut = 0): void {
    const w = new Writer()
    const fields = { branchType: BranchType.AT, resourceId: 'db', lockKey, applicationData: '' }
    const message: { type: number; [field: string]: unknown } = { type: 11, xid, ...fields }
    writeBody(w, message, DIALECT)
    const r = new Reader(Buffer.from(w.written), 2 + 2 + xid.length, w.pos - cut)
    this.begins.learnHome(xid, r, DIALECT, HOMES)
  }

  /** The fragments of the next few hundred begins, without duplicates. */
  places(name: string, more: Partial<BeginContext> = {}, applicationId = 'app'): number[] {
    const places = Array.from({ length: 300 }, () => this.begin(name, more, applicationId).fragment)
    return [...new Set(places)].sort()
  }
}

function learned(table = 't5'): Script {
  const s = new Script()
  s.registers(s.begin('buy()').xid, `${table}:1,2;t7:3`)
  return s
}

const closeTo = (closest: number[], takes = true) => ({
  placement: { closest: closest.map((fragment) => [fragment, 1, 'own'] as const), closestHomes: [], takes: () => takes }
})

test('a transaction begins where the rows are guarded that an earlier one of the same name and application locked first', (t) => {
  const s = learned()
  t.deepEqual(s.places('buy()'), [5])
  t.deepEqual(s.places('sell()'), ALL)
  t.deepEqual(s.places('buy()', {}, 'another'), ALL)
  t.deepEqual(s.places('buy()'), [5])
})

test('the fragment changes when transactions of that name lock other rows', (t) => {
  const s = learned()
  s.registers(s.begin('buy()').xid, 't2:1')
  t.deepEqual(s.places('buy()'), [2])
})

test('a branch without rows is ignored, and the next branch counts', (t) => {
  const s = new Script()
  const { xid } = s.begin('buy()')
  s.registers(xid, '')
  s.registers(xid, 't3:1')
  t.deepEqual(s.places('buy()'), [3])
})

test('begins are spread if that fragment is not open, or if the rows of a table have several homes', (t) => {
  const s = learned()
  t.deepEqual(s.places('buy()', { open: [0, 1, 2] }), [0, 1, 2])
  t.deepEqual(s.places('buy()', { homes: null }), ALL)
  s.registers(s.begin('buy()').xid, 'spread:1')
  t.deepEqual(s.places('buy()'), ALL)
})

test('a busy leader still gets the transactions that lock its rows', (t) => {
  const s = learned()
  t.deepEqual(s.places('buy()', { upstream: closeTo([], false) }), [5])
})

test('other transactions begin in this process, unless it is too busy or has no open fragment', (t) => {
  const s = learned()
  s.begins.endBatch()
  t.deepEqual(s.places('sell()', { upstream: closeTo([2, 6]) }), [2, 6])
  t.deepEqual(s.places('buy()', { upstream: closeTo([2, 6]) }), [5])
  t.deepEqual(s.places('sell()', { upstream: closeTo([2, 6], false) }), ALL)
  t.deepEqual(s.places('sell()', { open: [0, 1], upstream: closeTo([2, 6]) }), [0, 1])
})

test('one begin per 10 ms is followed, and the others are not examined', (t) => {
  const s = learned()
  s.begin('buy()')
  s.now -= 20
  const { xid } = s.begin('buy()')
  s.registers(xid, 't1:1')
  t.deepEqual(s.places('buy()'), [5])
})

test('all kinds are learned, also those that are never the first of the begins that arrive together', (t) => {
  const s = new Script()
  const homes = Array.from({ length: 64 }, (_, kind) => kind % 8)
  const together = () => {
    s.now += 20
    return homes.map((home, kind) => {
      s.now -= 20
      const { xid, fragment } = s.begin(`kind ${kind}`)
      s.registers(xid, `t${home}:1`)
      return fragment
    })
  }
  for (let round = 0; round < 200; round++) together()
  t.deepEqual(together(), homes)
})

test('an unreadable branch registration of a followed transaction is reported', (t) => {
  const s = new Script()
  const { xid } = s.begin('buy()')
  t.true(isBadBody(t.throws(() => s.registers(xid, 't1:1', 8), { any: true })))
})

test('limit: remembered kinds and followed transactions; the oldest is forgotten', (t) => {
  const s = new Script()
  const first = s.begin('kind 0')
  for (let i = 1; i <= 1_024; i++) s.begin(`kind ${i}`)
  s.registers(first.xid, 't1:1')
  t.deepEqual(s.places('kind 0'), ALL)
  for (let i = 0; i < 257; i++) s.registers(s.begin(`kind ${i}`).xid, 't1:1')
  t.deepEqual(s.places('kind 256'), [1])
  t.deepEqual(s.places('kind 1'), [1])
  t.deepEqual(s.places('kind 0'), ALL)
})

/** The fragments of the first batches of a gateway. */
function batches(more: Partial<BeginContext>): number[] {
  const s = new Script()
  return Array.from({ length: 3_000 }, () => {
    s.begins.endBatch()
    return s.begin('sell()', more).fragment
  })
}

/** Where each of many applications would begin at a new gateway, which skips no fragment for its load. */
function firstChoices(more: Partial<BeginContext>): number[] {
  return Array.from({ length: 3_000 }, (_, n) => new Script().begin('sell()', more, `app${n}`).fragment)
}

test('a further fragment takes its share of the keys, and no other key moves', (t) => {
  const grown = [...ALL, 8]
  const before = firstChoices({ upstream: closeTo(ALL) })
  const after = firstChoices({ upstream: closeTo(grown), open: grown, ring: new Ring(grown) })
  const moved = after.filter((fragment, i) => fragment !== before[i])
  t.deepEqual([...new Set(moved)], [8])
  t.true(Math.abs(moved.length / after.length - 1 / 9) < 0.02, `${moved.length}`)
})

test('a fragment that is closed or at another node is skipped, and only its keys move', (t) => {
  const before = firstChoices({})
  for (const more of [{ open: ALL.slice(1) }, { upstream: closeTo(ALL.slice(1)) }])
    t.true(firstChoices(more).every((fragment, i) => (before[i] === 0 ? fragment > 0 : fragment === before[i])))
})

test('the ring chooses among the own fragments that have had the fewest batches', (t) => {
  for (const own of [ALL.slice(1), ALL.slice(2), ALL.slice(5)]) {
    const all = batches({ upstream: closeTo(own) })
    const expected = all.map((_, n) => {
      const ahead = all.slice(n - (n % own.length), n)
      return GROUND.ring.fragmentOf(`app:${n}`, (fragment) => own.includes(fragment) && !ahead.includes(fragment))
    })
    t.is(all.join(), expected.join())
  }
})

test('a node with one fragment never falls behind a node with many', (t) => {
  const closest = ALL.map((fragment) => (fragment === 0 ? ([0, 1, 'a'] as const) : ([fragment, 1 / 7, 'b'] as const)))
  const all = batches({ upstream: { placement: { closest, closestHomes: [], takes: () => true } } })
  while (all.length > 0) t.is(all.splice(0, 2).filter((fragment) => fragment === 0).length, 1)
})

test('a fragment that opens again does not make up for the batches that it missed', (t) => {
  const s = new Script()
  const next = (length: number, open: number[]) =>
    Array.from({ length }, () => {
      s.begins.endBatch()
      return s.begin('sell()', { upstream: closeTo(ALL), open }).fragment
    })
  // Only those stay open that are over their share.
  const ahead = next(3, ALL)
  t.true(next(300, ahead).every((fragment) => ahead.includes(fragment)))
  t.deepEqual([...ahead, ...next(5, ALL)].sort(), ALL)
})

test('two gateways give three nodes the same share, however many fragments each leads', (t) => {
  const nodeOf = (fragment: number) => 'aaaaabbc'[fragment]!
  const view = { ...NO_VIEW, version: 0, fragments: 8, total: 8 }
  const leaderOf = (fragment: number) => ({ node: nodeOf(fragment), loads: new Map() })
  const all = ['g1', 'g2'].flatMap((name, _, gateways) => {
    const { closest } = openFragments(view, 8, leaderOf, (nodes) => ownNodes(name, gateways, nodes))
    return batches({ upstream: { placement: { closest, closestHomes: [], takes: () => true } } })
  })
  for (const { length } of Map.groupBy(all, nodeOf).values()) t.true(Math.abs(length - 2_000) < 10, `${length}`)
})
