// Outcomes of ended transactions, compared with a Map: while the table grows, over generations, and through snapshots.

import test from 'ava'
import { type FrozenOutcomes, OUTCOME_BYTES, Outcomes } from '../../../../tc-core/core/state/outcomes.ts'
import { GlobalStatus } from '../../../../tc-core/wire/messages/codes.ts'
import { slowTest } from '../../../support/slow-test.ts'
import { random } from '../random.ts'

/** Restores what `freeze` returned. */
function restore(outcomes: Outcomes, frozen: FrozenOutcomes): void {
  outcomes.expect(frozen.map((entries) => entries.length / OUTCOME_BYTES))
  for (const [i, entries] of frozen.entries()) outcomes.load(i, entries)
}

slowTest('every outcome is found again while the table grows, and after a snapshot at any moment', (t) => {
  const r = random(11)
  const known = new Map<string, number>()
  const xids: string[] = []
  let outcomes = new Outcomes(100_000)
  const check = (xid: string) => {
    if (outcomes.get(xid) !== (known.get(xid) ?? 0)) t.fail(`${xid}: ${outcomes.get(xid)}, not ${known.get(xid)}`)
  }
  for (let i = 0; i < 20_000; i++) {
    // Ids that differ only in the high or the low part, with few digits and with all 19.
    const xid = `10.0.0.1:8091:${r.pick([`${r.below(50_000)}`, `${r.below(10_000)}000000007`, `9223372036${r.below(9000)}54775`])}`
    if (!known.has(xid)) {
      const status = 1 + r.below(15)
      outcomes.add(xid, status)
      xids.push(xid)
      known.set(xid, status)
    }
    check(xid)
    for (let n = 0; n < 5; n++) check(r.pick(xids))
    check(`10.0.0.1:8091:${50_000 + r.below(1000)}`)
    if (i % 1111 === 0) {
      const frozen = outcomes.freeze().map((entries) => Buffer.from(entries))
      outcomes = new Outcomes(100_000)
      restore(outcomes, frozen)
      t.is(outcomes.size, known.size)
    }
  }
  for (const xid of xids) check(xid)
  t.true(known.size > 10_000)
})

test('between half of the limit and the limit is remembered, the newest, also through a snapshot', (t) => {
  let outcomes = new Outcomes(5000)
  const xid = (i: number) => `h:1:${1_000_000 + i}`
  for (let i = 0; i < 12_345; i++) {
    outcomes.add(xid(i), 1 + (i % 15))
    if (i % 1234 === 0) {
      const frozen = outcomes.freeze().map((entries) => Buffer.from(entries))
      outcomes = new Outcomes(5000)
      restore(outcomes, frozen)
    }
    if (i >= 2500 && i % 100 === 0) {
      t.true(outcomes.size >= 2500 && outcomes.size <= 5000)
      for (let k = i - 2499; k <= i; k += 13) t.is(outcomes.get(xid(k)), 1 + (k % 15))
      t.is(outcomes.get(xid(i - 5000)), 0)
    }
  }
})

test('what is added after a snapshot began does not show in it', (t) => {
  const outcomes = new Outcomes(100_000)
  for (let i = 0; i < 1500; i++) outcomes.add(`h:1:${i}`, 9)
  const frozen = outcomes.freeze()
  const before = frozen.map((entries) => Buffer.from(entries))
  for (let i = 1500; i < 9000; i++) outcomes.add(`h:1:${i}`, 9)
  t.deepEqual([...frozen], before)
  t.is(before[0]!.length, 1500 * 12)
})

/** Writes outcomes as versions without addresses did. */
function unnamed(...entries: readonly (readonly [id: bigint, status: number])[]): Buffer {
  const bytes = Buffer.alloc(entries.length * 12)
  for (const [i, [id, status]] of entries.entries()) {
    const high = Number(id / 1_000_000_000n)
    bytes.writeUIntBE(Math.floor(high / 2 ** 32), i * 12, 3)
    bytes.writeUInt32BE(high % 2 ** 32, i * 12 + 3)
    bytes.writeUInt32BE(Number(id % 1_000_000_000n), i * 12 + 7)
    bytes[i * 12 + 11] = status
  }
  return bytes
}

test('two gateways chose one id: each transaction has its own outcome, also after a restart', (t) => {
  let outcomes = new Outcomes(1000)
  const id = '9223372036854775807'
  outcomes.add(`10.0.0.1:8091:${id}`, GlobalStatus.Committed)
  t.is(outcomes.get(`10.0.0.2:8091:${id}`), 0)
  outcomes.add(`10.0.0.2:8091:${id}`, GlobalStatus.Rollbacked)
  for (let n = 0; n < 2; n++) {
    t.is(outcomes.get(`10.0.0.1:8091:${id}`), GlobalStatus.Committed)
    t.is(outcomes.get(`10.0.0.2:8091:${id}`), GlobalStatus.Rollbacked)
    t.is(outcomes.get(`10.0.0.2:8092:${id}`), 0)
    const frozen = outcomes.freeze().map((entries) => Buffer.from(entries))
    outcomes = new Outcomes(1000)
    restore(outcomes, frozen)
  }
})

slowTest(
  'addresses that cannot be told apart: nobody gets the outcome of another, and what a snapshot writes does not change',
  (t) => {
    const outcomes = new Outcomes(1000)
    outcomes.add('10.0.0.1:8091:4711', GlobalStatus.Committed)
    let twin = ''
    for (let i = 0; twin === ''; i++) if (outcomes.get(`h${i}:8091:4711`) !== 0) twin = `h${i}:8091:4711`
    const [frozen] = outcomes.freeze()
    const before = Buffer.from(frozen!)
    outcomes.add(twin, GlobalStatus.Rollbacked)
    t.deepEqual(frozen, before)
    const restored = new Outcomes(1000)
    restore(
      restored,
      outcomes.freeze().map((entries) => Buffer.from(entries))
    )
    for (const known of [outcomes, restored]) {
      t.is(known.get('10.0.0.1:8091:4711'), GlobalStatus.Finished)
      t.is(known.get(twin), GlobalStatus.Finished)
    }
  }
)

test('outcomes of the version before are known under any address, and new ones beside them under their own', (t) => {
  const outcomes = new Outcomes(1000)
  restore(outcomes, [unnamed([4711n, 9], [9223372036854775807n, 11])])
  t.is(outcomes.get('10.0.0.1:8091:4711'), 9)
  t.is(outcomes.get('10.0.0.2:8091:9223372036854775807'), 11)
  outcomes.add('10.0.0.3:8091:4711', 13)
  t.is(outcomes.get('10.0.0.3:8091:4711'), 13)
  t.is(outcomes.get('10.0.0.1:8091:4711'), 9)
  t.is(outcomes.get('10.0.0.1:8091:4712'), 0)
})
