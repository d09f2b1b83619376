// A cut takes the causes of its records from other logs, and nothing else.

import test from 'ava'
import { consistentCut } from '../../../tc-core/backup/cut.ts'
import { keysInFile, readBackup } from '../../../tc-core/backup/file.ts'
import { Writer } from '../../../tc-core/base/bytes.ts'
import type { Schema } from '../../../tc-core/base/schema.ts'
import * as e from '../../../tc-core/core/model/effects.ts'
import { Keys } from '../../../tc-core/replication/keys.ts'
import { encodeRecord, RecordKind } from '../../../tc-core/replication/record.ts'
import { EPOCH_MS, transactionId } from '../../../tc-core/wire/xid.ts'
import { controlled } from '../../support/storage.ts'
import { VirtualCluster } from '../cluster/virtual-cluster.ts'
import { backupOf } from './virtual-backup.ts'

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

test('a backup reads on until it has the causes of causes, and leaves out what follows', async (t) => {
  const cluster = new VirtualCluster({ fragments: 3 })
  ;(await cluster.node(1)).kill()
  const { values } = cluster.data
  const appended: string[] = []
  function append(fragment: number, { payload }: { payload: Buffer }): void {
    const keys = new Keys('test', fragment)
    let index = 1
    while (values.has(keys.entry(index))) index++
    values.set(
      keys.entry(index),
      encodeRecord({ kind: RecordKind.Data, index, term: 1, writer: 1n, node: 'n1', payload })
    )
    appended.push(keysInFile(fragment).entry(index))
  }
  // Each round of reads sees one more of these. The backup notes the time before the first, and fragment 2 is the last to answer in each.
  const rounds = [
    () => append(1, record([e.RowsUnlocked, X])),
    () => append(0, record([e.RowsUnlocked, X], [e.BranchChanged, Y])),
    () => append(1, record([e.RowsLocked, Y])),
    () => append(0, record([e.SessionEnded, X]))
  ]
  const machine = cluster.machine('10.0.9.1')
  const now = () => {
    rounds.shift()?.()
    return machine.now()
  }
  let isSeen = false
  const first = controlled(cluster.data, {
    async before(_, key) {
      if (appended.length === 0) return
      if (key.startsWith('{test:0}')) isSeen = true
      if (!key.startsWith('{test:2}')) return
      await machine.sleep(10)
      if (isSeen) rounds.shift()?.()
      isSeen = false
    }
  })
  const clock = { now, steady: () => machine.steady(), sleep: (ms: number) => machine.sleep(ms) }
  const copied = new Set<string>()
  await readBackup(await backupOf(t, cluster, { first, clock }), ({ key }) => void copied.add(key))
  t.deepEqual(
    appended.map((key) => copied.has(key)),
    [true, true, true, false]
  )
})
