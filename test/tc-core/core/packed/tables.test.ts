// The tables of packed transactions, compared with simple collections.
import test from 'ava'
import { Writer } from '../../../../tc-core/base/bytes.ts'
import { Deadlines } from '../../../../tc-core/core/packed/deadlines.ts'
import { hashBytes, hashText } from '../../../../tc-core/core/packed/hash.ts'
import { HashIndex } from '../../../../tc-core/core/packed/hash-index.ts'
import { Order } from '../../../../tc-core/core/packed/order.ts'
import { Records } from '../../../../tc-core/core/packed/records.ts'
import { collectGarbage } from '../../../support/garbage.ts'
import { measurement } from '../../../support/measuring.ts'
import { slowTest } from '../../../support/slow-test.ts'
import { random } from '../random.ts'

test('a text has the hash of its bytes', (t) => {
  for (const text of ['', 'a', '127.0.0.1:8091:12345', 'é', 'a€b', '😀', 'x'.repeat(1000)]) {
    const bytes = Buffer.from(text)
    t.is(hashText(text), hashBytes(bytes, 0, bytes.length), text)
  }
})

slowTest('the index finds what was added and not removed, also with equal hashes', (t) => {
  for (const [kinds, count] of [
    [2 ** 32, 20_000],
    [8_000, 20_000],
    [300, 5_000]
  ] as const) {
    const r = random(kinds)
    const index = new HashIndex()
    const known = new Map<number, number>()
    for (let i = 0; i < count * 2; i++) {
      const number = r.below(count)
      const hash = known.get(number)
      if (hash === undefined) {
        const added = Math.imul(r.below(kinds), 0x9e3779b1)
        if (index.add(added, number)) known.set(number, added)
      } else {
        t.is(
          index.find(hash, (found) => found === number),
          number
        )
        index.remove(hash, number)
        known.delete(number)
        t.is(
          index.find(hash, (found) => found === number),
          -1
        )
      }
    }
    t.is(index.size, known.size)
    t.true(known.size > count / 4)
    for (const [number, hash] of known) if (index.find(hash, (found) => found === number) !== number) t.fail()
  }
})

slowTest('entries that are added together are found like others', (t) => {
  const r = random(4)
  for (const count of [1, 1_000, 50_000]) {
    const index = new HashIndex()
    const known = new Map<number, number>()
    for (let round = 0; round < 2; round++) {
      for (let n = 0; n < count; n++) {
        const number = round * count + n
        const hash = r.next() < 0.1 ? 7 : Math.imul(r.below(2 ** 32), 1)
        index.addLater(hash, number)
        known.set(number, hash)
      }
      t.false(index.isSettled)
      for (const number of index.settle()) known.delete(number)
      t.true(index.isSettled)
    }
    t.is(index.size, known.size)
    t.true(known.size >= count * 1.8)
    for (const [number, hash] of known) if (index.find(hash, (found) => found === number) !== number) t.fail()
    for (const [number, hash] of known) index.remove(hash, number)
    t.is(index.size, 0)
  }
})

test('an index refuses what would make it slow or large: thousands of equal hashes', (t) => {
  const index = new HashIndex()
  let added = 0
  for (let n = 0; n < 10_000; n++) if (index.add(12345, n)) added++
  t.true(added >= 16 && added <= 32, `${added}`)
  t.true(index.add(54321, 1))
  t.is(index.size, added + 1)
})

slowTest('numbers come in the order of their sequences', (t) => {
  const r = random(5)
  const order = new Order()
  const known = new Map<number, number>()
  let last = 0
  for (let i = 0; i < 60_000; i++) {
    const sequence = r.next() < 0.6 ? ++last : 1 + r.below(last + 1)
    last = Math.max(last, sequence)
    if (known.has(sequence) && r.next() < 0.7) {
      order.delete(sequence)
      known.delete(sequence)
    } else {
      order.set(sequence, i)
      known.set(sequence, i)
    }
  }
  t.is(order.size, known.size)
  const found: [number, number][] = []
  for (let next = order.after(0); next; next = order.after(next.sequence)) found.push([next.sequence, next.number])
  t.deepEqual(
    found,
    [...known].sort(([a], [b]) => a - b)
  )
  for (const sequence of known.keys()) order.delete(sequence)
  t.is(order.size, 0)
  t.is(order.after(0), null)
})

slowTest('deadlines are found when they are due, and none is forgotten', (t) => {
  const r = random(6)
  const deadlines = new Deadlines()
  const known = new Map<number, number>()
  let now = 0
  for (let i = 0; i < 30_000; i++) {
    const number = r.below(9_000)
    if (known.has(number)) {
      t.is(deadlines.dueOf(number), known.get(number)!)
      deadlines.clear(number)
      known.delete(number)
    } else {
      const due = now + r.below(5_000)
      deadlines.set(number, now, due - now, due)
      known.set(number, due)
    }
    if (r.next() < 0.01) {
      now += r.below(1_000)
      const expected = [...known].filter(([, due]) => due <= now).map(([number]) => number)
      const found: number[] = []
      for (let number = deadlines.findDue(now); number >= 0; number = deadlines.findDue(now)) {
        found.push(number)
        deadlines.clear(number)
        known.delete(number)
      }
      t.deepEqual(
        found.sort((a, b) => a - b),
        expected.sort((a, b) => a - b)
      )
      t.true(deadlines.next <= Math.min(...known.values()))
      t.true(deadlines.next > now)
    }
  }
})

test('whoever began by a clock that is ahead gets its whole timeout from now on, and no more', (t) => {
  const deadlines = new Deadlines()
  deadlines.set(1, 1_000, 500, 1_501)
  deadlines.set(2, 90_000, 500, 90_501)
  deadlines.limit(1_200)
  t.is(deadlines.dueOf(1), 1_501)
  t.is(deadlines.dueOf(2), 1_701)
  t.is(deadlines.findDue(1_500), -1)
  t.is(deadlines.findDue(1_501), 1)
  t.is(deadlines.begunAt(2), 90_000)
})

slowTest('records keep their bytes, and the memory of removed ones is used again', (t) => {
  const r = random(8)
  const records = new Records()
  const known = new Map<number, Buffer>()
  const w = new Writer()
  const add = (length: number) => {
    w.pos = 0
    for (let i = 0; i < length; i++) w.u8(r.below(256))
    const bytes = Buffer.from(w.written)
    known.set(records.add(known.size, w, length), bytes)
  }
  for (let i = 0; i < 30_000; i++) add(1 + r.below(1_000))
  const full = records.held
  t.true(full < records.live * 1.1)
  for (const number of [...known.keys()]) {
    if (r.next() < 0.05) continue
    records.remove(number)
    known.delete(number)
  }
  for (let i = 0; i < 200; i++) records.reclaim()
  t.true(records.held < full / 2, `${records.held} of ${full}`)
  for (let i = 0; i < 1_000; i++) add(100)
  for (const [number, bytes] of known) {
    w.pos = 0
    records.copy(number, w)
    if (!bytes.equals(w.written)) t.fail(`record ${number}`)
  }
  for (const number of known.keys()) records.remove(number)
  t.is(records.size, 0)
  t.true(records.held <= 1024 * 1024)
})

measurement('a few numbers that stay while all others come and go take little memory', (t) => {
  const bytes = () => {
    collectGarbage()
    return process.memoryUsage().arrayBuffers
  }
  const before = bytes()
  const order = new Order()
  for (let sequence = 1; sequence <= 310_000; sequence++) {
    order.set(sequence, 0)
    const oldest = sequence - 10_000
    if (oldest > 0 && oldest % 3_000 > 0) order.delete(oldest)
  }
  const growth = bytes() - before
  t.true(growth < 1_000_000, `${growth} bytes`)
  t.is(order.size, 10_100)
  for (let n = 0; n < 100; n++) t.is(order.after(n * 3_000)?.sequence, (n + 1) * 3_000)
})
