// What the journal keeps, its limits, and the part of it that goes into the report of a loss.

import { randomUUID } from 'node:crypto'
import test from 'ava'
import { packTransactions, unpackTransactions } from '../../../tc-core/cluster/metadata/halt.ts'
import { backFrom, EVIDENCE_BYTES, JOURNAL_BYTES, JOURNAL_MS, Journal } from '../../../tc-core/replication/journal.ts'
import { Keys } from '../../../tc-core/replication/keys.ts'
import type { Primary } from '../../../tc-core/storage/common/port.ts'
import { storeWith } from '../../support/profile.ts'

const KEYS = new Keys('c', 0)
const RECORD = Buffer.alloc(256 * 1024)

test('limit: a journal keeps its newest values, and they age only while the store works', (t) => {
  let now = 0
  const journal = new Journal({ steady: () => now }, storeWith({ primary: {} as Primary }))
  const usable = () => [...backFrom(journal.ends[0])].filter((entry) => !journal.isExpired(entry)).length
  for (let n = 1; n <= 500; n++) journal.keep('record', KEYS, n, RECORD)
  now += 2 * JOURNAL_MS
  journal.keep('record', KEYS, 501, RECORD)
  t.is(usable(), JOURNAL_BYTES / RECORD.length - 1)
  t.is([...backFrom(journal.ends[0])].length, usable() + 1)
  journal.age()
  t.is(usable(), 1)
  t.is(journal.recordsOf(KEYS).length, EVIDENCE_BYTES / RECORD.length - 1)
})

test('limit: for a store that cannot be repaired, it keeps only the evidence', (t) => {
  const journal = new Journal({ steady: () => 0 }, storeWith())
  for (let n = 1; n <= 50; n++) journal.keep('record', KEYS, n, RECORD)
  t.is(journal.recordsOf(KEYS).length, EVIDENCE_BYTES / RECORD.length - 1)
})

test('limit: a report has the newest transactions that fit, and says where they begin', (t) => {
  const all = Array.from({ length: 200 }, (_, i) => [randomUUID(), i + 1, 0] as const)
  const packed = packTransactions(all, 1, 1_000)
  t.true(packed.recent!.length <= 1_000 && packed.recentFrom! < 190)
  t.deepEqual(unpackTransactions({ fragment: 0, index: 200, xids: [], ...packed }), all.slice(packed.recentFrom! - 1))
})
