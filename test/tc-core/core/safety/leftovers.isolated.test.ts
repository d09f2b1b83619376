// Freed rows and their queues leave nothing in memory. Huge names make each leftover visible in this worker's heap.
import test from 'ava'
import { DEFAULT_LIMITS } from '../../../../tc-core/base/limits.ts'
import { Locks } from '../../../../tc-core/core/state/locks.ts'
import { State } from '../../../../tc-core/core/state/state.ts'
import { RowQueues } from '../../../../tc-core/core/step/row-queues.ts'
import { DEFAULT_SETTINGS } from '../../../../tc-core/core/step/settings.ts'
import { collectGarbage } from '../../../support/garbage.ts'

const USES = 300
const NAME_BYTES = 16_000
const ROW = { table: 't', pk: '1' }

function heapBytes(): number {
  collectGarbage()
  return process.memoryUsage().heapUsed
}

function keepsNames(use: (name: string, id: bigint) => void): boolean {
  const before = heapBytes()
  for (let n = 0; n < USES; n++) use(Buffer.alloc(NAME_BYTES, `${n} `).toString(), BigInt(n + 10))
  return heapBytes() - before > (USES * NAME_BYTES) / 2
}

test('safety rule 5: freed and released rows leave no table, resource or branch behind', (t) => {
  const locks = new Locks(0)
  for (const id of [1n, 2n]) locks.lock('stays', id, 'r', [ROW], 0)
  const use = (name: string, id: bigint) => {
    const row = { table: name, pk: '1' }
    locks.lock('stays', id, 'r', [ROW, row], 0)
    locks.unlock('stays', id)
    locks.lock('goes', id, name, [ROW], 0)
    locks.unlock('goes', id)
  }
  t.false(keepsNames(use))
  const release = (name: string, id: bigint) => {
    locks.lock('goes', id, name, [ROW], 0)
    locks.release('goes', name, ROW)
  }
  t.false(keepsNames(release))
  t.is(locks.count, 1)
})

test('safety rule 5: a served queue leaves neither its holder nor its waiter behind', (t) => {
  const state = new State(0, DEFAULT_LIMITS)
  const settings = { ...DEFAULT_SETTINGS, limits: DEFAULT_LIMITS, lockWait: 100 }
  const queues = new RowQueues({ state, settings, now: 0, timers: { set() {}, remove() {} } })
  let served = 0
  const use = (name: string, branchId: bigint) => {
    state.locks.lock(name, 1n, name, [ROW], 1)
    queues.add(name, state.locks.conflict('b', name, [ROW])!, { xid: 'b', branchId, until: 1, retry: () => served++ })
    state.locks.unlock(name, 0n)
    queues.holderChanged(name)
    queues.serve()
  }
  t.false(keepsNames(use))
  t.deepEqual([served, queues.size], [USES, 0])
})
