// A replica on a store in the network, for tests that take values away behind its back.

import { claim } from '../../../tc-core/replication/claim.ts'
import type { LogContext } from '../../../tc-core/replication/context.ts'
import { Journal } from '../../../tc-core/replication/journal.ts'
import { indexOf } from '../../../tc-core/replication/record.ts'
import type { Primary, StoreProfile } from '../../../tc-core/storage/common/port.ts'
import { MemoryData, MemoryLane } from '../../../tc-core/storage/memory.ts'
import { storeWith } from '../../support/profile.ts'
import { keys, replica } from './replicas.ts'

const MAX_FAILURES = 15

/** It gives up when it has reported a loss, or when the store keeps failing. */
export function watched(data: MemoryData, name: string, kind: Partial<StoreProfile> = {}) {
  const storage = storeWith({ linearizableReads: true, ...kind })
  const losses: string[] = []
  let failures = 0
  const journal = new Journal({ steady: () => 0 }, storage)
  return Object.assign(replica(data, name), {
    storage,
    losses,
    journal,
    confirmed: (bytes: Buffer) => journal.keep('record', keys, indexOf(bytes), bytes),
    onLoss: (error: Error) => void losses.push(/(\S+) (is missing|lacks)/.exec(error.message)?.[1] ?? error.message),
    onTrouble: (error: Error | null) => void (error && failures++),
    abandoned: () => losses.length > 0 || failures > MAX_FAILURES
  })
}

/** What makes a store one that can be repaired. */
export function primaryOf(data: MemoryData): Primary {
  return { read: (names) => new MemoryLane(data).getMany(names) } as Primary
}

export async function newLog() {
  const data = new MemoryData()
  const leader = replica(data, 'a')
  await claim(leader)
  return { data, leader }
}

/** Lets something happen around the next write of a key. */
export function interceptWrite(
  { lane }: LogContext,
  key: string,
  around: (write: () => Promise<boolean>) => Promise<boolean>
): void {
  const write = lane.setIfAbsent.bind(lane)
  lane.setIfAbsent = (...args) => {
    if (args[0] !== key) return write(...args)
    lane.setIfAbsent = write
    return around(() => write(...args))
  }
}
