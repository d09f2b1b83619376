// Replicas of a log of texts, for tests of snapshots in the store.

import { Appender } from '../../../tc-core/replication/append.ts'
import { findLeads, saveSnapshot, trim } from '../../../tc-core/replication/barrier.ts'
import { type LogContext, startPosition } from '../../../tc-core/replication/context.ts'
import { catchUp } from '../../../tc-core/replication/follow.ts'
import { Keys } from '../../../tc-core/replication/keys.ts'
import { RecordKind } from '../../../tc-core/replication/record.ts'
import type { Lane } from '../../../tc-core/storage/common/port.ts'
import { type MemoryData, openMemory } from '../../../tc-core/storage/memory.ts'
import { storeWith } from '../../support/profile.ts'
import { whole } from './loading.ts'

export const keys = new Keys('test', 0)

export interface Replica extends LogContext {
  confirmed?: (bytes: Buffer) => void
  history: string[]
}

export function replica(data: MemoryData, name: string, lane: Lane = openMemory(data).lane('0')): Replica {
  const log: Replica = {
    lane,
    storage: storeWith(),
    keys,
    ...{ node: name, writer: BigInt(name.charCodeAt(0)), window: 2, inflight: 1, position: startPosition() },
    history: [],
    machine: {
      apply: ({ kind, payload }) => void (kind === RecordKind.Lead || log.history.push(String(payload))),
      load: () => whole((chunks) => (log.history = JSON.parse(String(Buffer.concat([...chunks]))) as string[]))
    },
    sleep: () => Promise.resolve(),
    onTrouble: () => {},
    abandoned: () => false
  }
  return log
}

/** A snapshot in chunks of 4 bytes. `until` stops the writer after this many, as if its process had died. */
export function chunksOf(log: Replica, until = Number.POSITIVE_INFINITY) {
  const text = JSON.stringify(log.history)
  let n = 0
  return {
    next: () => {
      if (n >= until) throw new Error('died')
      const chunk = text.slice(4 * n, 4 * ++n)
      return chunk === '' ? null : Buffer.from(chunk)
    }
  }
}

/** Writes records, the last one a barrier. Resolves with its index. */
export async function write(log: Replica, values: readonly string[]): Promise<number> {
  const appender = new Appender(log, () => {})
  for (const [i, value] of values.entries()) {
    const isLast = i === values.length - 1
    log.history.push(value)
    await appender.append(isLast ? RecordKind.Barrier : RecordKind.Data, Buffer.from(value))
  }
  return log.position.index
}

export async function snapshot(log: Replica, values: readonly string[]): Promise<number> {
  const index = await write(log, values)
  await findLeads(log)
  if (!(await saveSnapshot(log, index, log.position.term, chunksOf(log)))) throw new Error('it was thrown away')
  await trim(log)
  return index
}

export const snapshotsIn = (data: MemoryData) => [
  ...new Set([...data.values.keys()].flatMap((key) => /:c:(\d+):/.exec(key)?.slice(1).map(Number) ?? []))
]

export async function readsAll(data: MemoryData, history: readonly string[]): Promise<boolean> {
  const reader = replica(data, 'reader')
  await catchUp(reader)
  return JSON.stringify(reader.history) === JSON.stringify(history)
}
