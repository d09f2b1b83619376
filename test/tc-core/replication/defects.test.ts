// A defect of ours is not taken for damage, and causes none.

import test from 'ava'
import { SeataError } from '../../../tc-core/base/errors.ts'
import { saveSnapshot } from '../../../tc-core/replication/barrier.ts'
import { deleteChunks } from '../../../tc-core/replication/chunk-sweep.ts'
import { appendTransfer } from '../../../tc-core/replication/claim.ts'
import { damageIn, unlessDamaged } from '../../../tc-core/replication/damage.ts'
import { catchUp } from '../../../tc-core/replication/follow.ts'
import { chunksOf, replica, snapshot } from './replicas.ts'
import { newLog } from './watched.ts'

test('only the errors of damage count as damage', async (t) => {
  for (const error of [new Error('a defect'), new SeataError('SEATA_ACCEPT_FAILED', ['the store is down'])]) {
    const fail = () => {
      throw error
    }
    t.throws(() => unlessDamaged(fail), { is: error })
    await t.throwsAsync(damageIn(Promise.reject(error)), { is: error })
  }
})

test('a step that would destroy the log refuses to run', async (t) => {
  const { data, leader } = await newLog()
  const index = await snapshot(leader, ['one'])
  const follower = replica(data, 'b')
  await catchUp(follower)
  const before = new Map(data.values)
  leader.position.base = index - 1
  for (const [step, rule] of [
    [() => saveSnapshot(leader, index + 1, 1, chunksOf(leader)), /only after its record is confirmed/],
    [() => deleteChunks(leader, index, 1), /the chunks of the newest snapshot and of its base stay/],
    [() => deleteChunks(leader, index - 1, 1), /the chunks of the newest snapshot and of its base stay/],
    [() => appendTransfer(follower, leader), /only the leader transfers the lead/]
  ] as const)
    await t.throwsAsync(step, { message: rule })
  t.deepEqual(data.values, before)
})
