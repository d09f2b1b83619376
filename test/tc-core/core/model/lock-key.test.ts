// Lock keys as clients send them, with nothing escaped. Two transactions that change the same row must conflict, or the key is refused.
import test from 'ava'
import { parseLockKey, readLockKey, rowName } from '../../../../tc-core/core/model/lock-key.ts'
import { measurement } from '../../../support/measuring.ts'
import { slowTest } from '../../../support/slow-test.ts'
import { random } from '../random.ts'

const MAX = 50_000

/** The rows as texts; the error code if the key is refused. */
function rows(lockKey: string, max = MAX): string {
  const read = readLockKey('x', lockKey, max)
  if (Array.isArray(read)) return read[0]
  // Every version reads these rows from the log, grouped by table.
  const logged = parseLockKey(read.text)
  if (logged.map(rowName).sort().join() !== read.rows.map(rowName).sort().join())
    return `logged otherwise: ${read.text}`
  return read.rows.map(rowName).join(' ')
}

const CASES: readonly (readonly [string, string])[] = [
  ['', ''],
  ['t_order:1,2;t_item:7', 't_order:1 t_order:2 t_item:7'],
  ['t:1_a,2_b', 't:1_a t:2_b'],
  ['t:a:b', 't:a:b'],
  // seata-go ends with a semicolon.
  ['t:1;', 't:1'],
  ['t:1;u:2;', 't:1 u:2'],
  // A primary key with semicolons: first, in the middle, last, at its beginning and end, twice, and with a colon after it.
  ['car:A;1,B2;driver:7', 'car:A;1 car:B2 driver:7'],
  ['car:B2,A;1', 'car:B2 car:A;1'],
  ['car:A;1', 'car:A;1'],
  ['car:X,;A,Y', 'car:X car:;A car:Y'],
  ['car:A;;1,Y', 'car:A;;1 car:Y'],
  ['car:A;,Y', 'car:A car:Y'],
  ['car:A;', 'car:A'],
  ['car:A;1,B:2,C', 'car:A;1 car:B:2 car:C'],
  // Rows after keys that name no row.
  ['t:1,,2, ', 't:1 t:2'],
  ['t:1;u:;v:2', 't:1 v:2'],
  ['t:;u:1', 'u:1'],
  ['Order Details:1;Order Details:2', 'Order Details:1 Order Details:2'],
  ['123:7', '123:7'],
  // Part of a primary key, or another table?
  // A lock key begins with the name of a table. What has no colon names no row, as for Seata's server.
  ['t,x:1', 'SEATA_LOCK_KEY_UNCLEAR'],
  ['t;x:1', 'SEATA_LOCK_KEY_UNCLEAR'],
  [';t:1', 'SEATA_LOCK_KEY_UNCLEAR'],
  ['t', ''],
  ['car:A;1:2,Y', 'SEATA_LOCK_KEY_UNCLEAR'],
  ['car:A;:2', 'SEATA_LOCK_KEY_UNCLEAR'],
  ['car:A; B:2', 'SEATA_LOCK_KEY_UNCLEAR'],
  ['log:a;2024-01-01 10:00:00', 'SEATA_LOCK_KEY_UNCLEAR'],
  ['log:a;2024-01-01T10:00:00', 'SEATA_LOCK_KEY_UNCLEAR'],
  [`${'x'.repeat(40_000)}:1`, 'SEATA_BRANCH_NAME_TOO_LONG']
]

for (const [lockKey, expected] of CASES) {
  test(`lock key [${lockKey.slice(0, 40)}]`, (t) => t.is(rows(lockKey), expected))
}

slowTest('a row is the same in whatever company it is named, or the lock key is refused', (t) => {
  const r = random(7)
  let refused = 0
  for (let n = 0; n < 20_000; n++) {
    const key = Array.from({ length: 1 + r.below(5) }, () => r.pick(['a', 'B', '1', ';', ':', '_', ' '])).join('')
    const name = (text: string) => rows(text).split(' car:')
    // This may be another table or part of a key.
    if (/;[^:]*[aB_][^:]*:/.test(key) || key.includes(' ')) continue
    const alone = rows(`car:${key}`)
    const among = name(`car:x,${key},y;u:1`)
    if (alone === 'SEATA_LOCK_KEY_UNCLEAR') refused++
    if (alone === 'SEATA_LOCK_KEY_UNCLEAR') t.is(among[0], alone, key)
    else t.deepEqual(among, ['car:x', ...(alone === '' ? [] : [alone.slice(4)]), 'y u:1'], key)
  }
  t.true(refused > 100)
})

test('no more rows are read than there may be', (t) => {
  t.is(rows('t:1,2,3', 3), 't:1 t:2 t:3')
  t.is(rows('t:1,2,3,4', 3), 'SEATA_TOO_MANY_LOCK_KEYS')
  t.is(rows('t:1;u:2;v:3;w:4', 3), 'SEATA_TOO_MANY_LOCK_KEYS')
})

measurement('a huge lock key is refused without reading all of it', (t) => {
  for (const part of ['1,', 'a:1;', ',', 'a;', ';']) {
    const lockKey = `t:${part.repeat(4_000_000 / part.length)}`
    // The machine may be busy, so the best of several runs counts.
    const times = Array.from({ length: 5 }, () => {
      const start = performance.now()
      rows(lockKey, 100)
      return performance.now() - start
    })
    t.true(Math.min(...times) < 20, `${part}: ${times} ms`)
  }
})
