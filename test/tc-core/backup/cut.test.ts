// A cut takes the causes of its records from other logs, and nothing else.
import test from 'ava'
import { consistentCut } from '../../../tc-core/backup/cut.ts'
import { Writer } from '../../../tc-core/base/bytes.ts'
import type { Schema } from '../../../tc-core/base/schema.ts'
import * as e from '../../../tc-core/core/model/effects.ts'
import { EPOCH_MS, transactionId } from '../../../tc-core/wire/xid.ts'

/** Transactions of fragment 0. Their rows are in fragment 1. */
const [X, Y] = [1, 2].map((n) => `tc:8091:${transactionId(0, EPOCH_MS + 1e9, n)}`) as [string, string]
const TEXTS = [
  'applicationId',
  'transactionServiceGroup',
  'transactionName',
  'resourceId',
  'lockKey',
  'applicationData'
]
const FIELDS = {
  ...Object.fromEntries(TEXTS.map((name) => [name, ''])),
  ...{ timeout: 0, beginTime: 0, idempotencyKey: 0n, status: 2, fragment: 0, branchId: 7n, home: 1, branchIds: [7n] }
}

function record(...effects: [Schema, xid: string, more?: object][]): { payload: Buffer } {
  const w = new Writer(256)
  for (const [{ code }, xid, more] of effects) e.writeEffect(w, { ...FIELDS, type: code, xid, ...more } as e.Effect)
  return { payload: w.written }
}

test('each step of a transaction needs the step before it in the other log', (t) => {
  const order: [cause: Schema, inLog: number, effect: Schema, ofCause?: object][] = [
    [e.SessionBegun, 0, e.RowsLocked],
    [e.RowsLocked, 1, e.BranchChanged],
    [e.RowsLocked, 1, e.StatusChanged],
    [e.RowsUnlocked, 0, e.RowsUnlocked],
    [e.RowsUnlocked, 0, e.RowsUnlocked, { branchId: 0n }],
    [e.RowsUnlocked, 1, e.HomeFreed],
    [e.RowsUnlocked, 1, e.SessionEnded]
  ]
  for (const [i, [cause, inLog, effect, more = {}]] of order.entries()) {
    const arranged = <T>(ofCause: T, ofEffect: T) => (inLog === 0 ? [ofCause, ofEffect] : [ofEffect, ofCause])
    const causes = [record(), record([cause, X, more]), record([cause, Y, more])]
    const logs = arranged(causes, [record([effect, X])])
    t.deepEqual(consistentCut(logs, arranged(0, 1)), arranged(2, 1), `case ${i}`)
    t.deepEqual(consistentCut(logs, arranged(3, 0)), arranged(3, 0), `case ${i}`)
  }
})

test('the causes of causes are taken too', (t) => {
  const owner = [record([e.RowsUnlocked, X], [e.BranchChanged, Y]), record([e.SessionEnded, X])]
  const home = [record([e.RowsUnlocked, X]), record([e.RowsLocked, Y]), record()]
  t.deepEqual(consistentCut([owner, home], [0, 1]), [1, 2])
})
