// The routing table row by row, the ring, and the XIDs that the gateway proposes.
import test from 'ava'
import * as fc from 'fast-check'
import { treatmentOf } from '../../../gateway/clients/treatment.ts'
import { Ring } from '../../../gateway/routing/ring.ts'
import { fragmentOfXid } from '../../../gateway/routing/route.ts'
import { XidSource } from '../../../gateway/routing/xid-source.ts'
import { systemRuntime } from '../../../tc-core/base/runtime.ts'
import { messages } from '../../../tc-core/wire/messages/index.ts'
import { EPOCH_MS, fragmentOf, MAX_FRAGMENT, timeOf, transactionId } from '../../../tc-core/wire/xid.ts'
import { longTest } from '../../support/long-test.ts'
import { runs } from '../../support/runs.ts'
import { slowTest } from '../../support/slow-test.ts'
import { random } from '../../tc-core/core/random.ts'

test('every message type has its treatment', (t) => {
  const treatments = Object.fromEntries(
    messages.schemas.map((table) => [table.name, treatmentOf(table.code) ?? 'refused'])
  )
  t.deepEqual(treatments, {
    GlobalBegin: 'begin',
    GlobalBeginResult: 'refused',
    GlobalCommit: 'by-xid',
    GlobalCommitResult: 'refused',
    GlobalRollback: 'by-xid',
    GlobalRollbackResult: 'refused',
    GlobalStatus: 'by-xid',
    GlobalStatusResult: 'refused',
    GlobalReport: 'by-xid',
    GlobalReportResult: 'refused',
    BranchRegister: 'by-xid',
    BranchRegisterResult: 'refused',
    BranchReport: 'by-xid',
    BranchReportResult: 'refused',
    GlobalLockQuery: 'by-xid',
    GlobalLockQueryResult: 'refused',
    BranchCommit: 'refused',
    BranchCommitResult: 'branch-result',
    BranchRollback: 'refused',
    BranchRollbackResult: 'branch-result',
    UndoLogDelete: 'refused',
    RegisterTM: 'registration',
    RegisterTMResult: 'refused',
    RegisterRM: 'registration',
    RegisterRMResult: 'refused',
    UnregisterRM: 'registration',
    UnregisterRMResult: 'refused',
    operate: 'refused',
    operateResult: 'refused',
    MergedWarp: 'split',
    MergeResult: 'refused',
    BatchResult: 'refused'
  })
})

test('an XID names its fragment for ever, whatever the fragment, the time and the sequence', (t) => {
  const r = random(1)
  for (let i = 0; i < 2000; i++) {
    const fragment = r.below(MAX_FRAGMENT + 1)
    const ms = Date.UTC(2021, 0, 1) + r.below(2 ** 40)
    t.is(fragmentOf(`host:8091:${transactionId(fragment, ms, r.below(4096))}`), fragment)
  }
})

test('an XID of another coordinator, or an invalid one, always goes to the same fragment, which answers that it does not exist', (t) => {
  const ring = new Ring([0, 1, 2])
  const exists = (fragment: number) => fragment <= 2
  for (const xid of [
    '10.0.0.1:8091:2612341069705662465',
    'nonsense',
    '',
    '2001:db8::1:8091:x',
    ':',
    `:${'9'.repeat(40)}`
  ]) {
    const fragment = fragmentOfXid(xid, exists, ring)
    t.true(ring.fragments.includes(fragment), xid)
    t.is(fragmentOfXid(xid, exists, ring), fragment)
  }
  const own = `h:1:${transactionId(2, Date.now(), 5)}`
  t.is(fragmentOfXid(own, exists, ring), 2)
})

longTest('the ring spreads ids evenly: max/mean at most 1.15 for 3 to 16 fragments', async (t) => {
  for (const count of [3, 8, 16]) {
    const ring = new Ring(Array.from({ length: count }, (_, i) => i))
    const hits = new Array<number>(count).fill(0)
    const ids = count === 8 ? runs(100_000, 1_000_000) : runs(20_000, 100_000)
    await new Promise((resolve) => setImmediate(resolve))
    for (let i = 0; i < ids; i++) hits[ring.fragmentOf(`${1_800_000_000_000 + i}:${i}`)]!++
    const worst = Math.max(...hits) / (ids / count)
    t.true(worst <= 1.15, `${count} fragments: ${worst}`)
  }
})

slowTest('an XID goes to one existing fragment, whatever fragments are open', async (t) => {
  const fragments = fc.uniqueArray(fc.integer({ min: 0, max: 40 }), { minLength: 1, maxLength: 12 })
  await fc.assert(
    fc.property(fragments, fragments, fc.string(), (before, after, key) => {
      const chosen = new Ring(before).fragmentOf(key)
      t.true(before.includes(chosen))
      t.is(new Ring(before).fragmentOf(key), chosen, 'the same after a restart')
      const xid = new XidSource('10.0.0.7:8091', systemRuntime).next(chosen, Date.now())
      const exists = (fragment: number) => before.includes(fragment) || after.includes(fragment)
      t.is(fragmentOfXid(xid, exists, new Ring(after)), chosen)
      t.is(fragmentOfXid(xid, exists, new Ring([])), chosen)
    }),
    { numRuns: runs(20, 100) }
  )
})

slowTest('an XID with the name of a property that every object has goes to a fragment, and changes no object', (t) => {
  const groups = [0, 1, 2, 3]
  const enumerable = () => {
    const names: string[] = []
    for (const name in {}) names.push(name)
    return names
  }
  const functions = Object.getOwnPropertyNames(Object)
  for (const name of Object.getOwnPropertyNames(Object.prototype)) {
    for (const open of [groups, groups.slice(0, 2), groups.slice(2)]) {
      const ring = new Ring(open)
      const chosen = fragmentOfXid(name, () => true, ring)
      t.true(open.includes(chosen), name)
      t.is(
        fragmentOfXid(name, () => true, ring),
        chosen,
        name
      )
    }
  }
  t.deepEqual(enumerable(), [])
  t.deepEqual(Object.getOwnPropertyNames(Object), functions)
})

test('requests after a begin reach its fragment: many begins of as many applications', (t) => {
  const all = Array.from({ length: 16 }, (_, fragment) => fragment)
  const ring = new Ring(all)
  const source = new XidSource('10.0.0.7:8091', systemRuntime)
  const r = random(3)
  let wrong = 0
  for (let i = 0; i < runs(10_000, 100_000); i++) {
    const fragment = ring.fragmentOf(`application-${r.below(2 ** 31)}`)
    if (fragmentOfXid(source.next(fragment, Date.now()), (f) => f < 16, ring) !== fragment) wrong++
  }
  t.is(wrong, 0)
})

test('the XIDs of a gateway are the ids of its sequence, each once, also where their last digits overflow', (t) => {
  const epoch = transactionId(0, EPOCH_MS, 0)
  t.is(epoch, 0n)
  // In this millisecond, the last nine digits of the ids of fragment 0 exceed 10^9.
  const over = EPOCH_MS + 244_140
  t.true(transactionId(0, over, 0) < 10n ** 9n && transactionId(0, over, 4095) > 10n ** 9n)
  for (const ms of [EPOCH_MS + 1, over, over + 50_000_000_000, Date.UTC(2026, 0, 1)]) {
    for (const start of [0, 2047]) {
      const source = new XidSource('hôte:8091', { below: () => start })
      const seen = new Set<string>()
      for (let n = 0; n < 2048; n++) {
        const [fragment, traced] = [n % 3 === 0 ? 0 : (n >> 8) * 100, n % 7 === 0]
        const xid = source.next(fragment, ms, traced)
        const sequence = ((start + n) % 2048) * 2 + (traced ? 1 : 0)
        t.is(xid, `hôte:8091:${transactionId(fragment, ms, sequence)}`)
        seen.add(xid)
      }
      t.is(seen.size, 2048)
      t.is(timeOf(source.next(5, ms)), ms + 1, 'a ms that is used up borrows from the next')
    }
  }
})

test('the ring is the same in every process', (t) => {
  const [a, b] = [new Ring([0, 1, 2]), new Ring([0, 1, 2])]
  for (let i = 0; i < 100; i++) t.is(a.fragmentOf(`key-${i}`), b.fragmentOf(`key-${i}`))
  t.is(new Ring([4]).fragmentOf('x'), 4)
})

test('a gateway whose clock is not set yet proposes valid ids, each once', (t) => {
  for (const now of [0, EPOCH_MS - 1, EPOCH_MS]) {
    const source = new XidSource('h:1', systemRuntime)
    const xids = Array.from({ length: 5_000 }, () => source.next(3, now))
    t.is(new Set(xids).size, xids.length)
    t.true(xids.every((xid) => fragmentOf(xid) === 3 && timeOf(xid) > EPOCH_MS))
  }
})

test('proposed ids never repeat, even with more than 4096 per ms, and are ip:port:transactionId as Java reads it', (t) => {
  const source = new XidSource('10.0.0.7:8091', systemRuntime)
  const seen = new Set<string>()
  const now = Date.now()
  for (let i = 0; i < 20_000; i++) seen.add(source.next(3, now))
  t.is(seen.size, 20_000)
  for (const xid of seen) {
    t.true(xid.startsWith('10.0.0.7:8091:'))
    t.is(fragmentOf(xid), 3)
    // Java's load balancer looks for the address before the last colon. The rest is a positive long.
    const id = xid.slice(xid.lastIndexOf(':') + 1)
    t.regex(id, /^[1-9]\d*$/)
    t.true(BigInt(id) < 2n ** 63n)
  }
})

test('XIDs get the right time again when a clock that was ahead is corrected', (t) => {
  const source = new XidSource('h:1', systemRuntime)
  const times = [0, 3_600_000, 5_000, 5_001].map((ms) => 1_800_000_000_000 + ms)
  t.deepEqual(
    times.map((now) => timeOf(source.next(0, now))),
    times
  )
})

test('no XID repeats, however the clock jumps', (t) => {
  const source = new XidSource('h:1', { below: () => 0 })
  const r = random(5)
  const xids = Array.from({ length: 20_000 }, () => source.next(0, EPOCH_MS + r.below(40) * 10_020 + r.below(30)))
  t.is(new Set(xids).size, xids.length)
})
