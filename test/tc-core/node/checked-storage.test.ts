// The calls of a store around its repair.

import test from 'ava'
import { CheckedStorage } from '../../../tc-core/node/store-repair/checked-storage.ts'
import type { StoreRepair } from '../../../tc-core/node/store-repair/store-repair.ts'
import { Journal } from '../../../tc-core/replication/journal.ts'
import { type Storage, StorageError } from '../../../tc-core/storage/common/port.ts'
import { TestClock } from '../../support/clock.ts'
import { storeWith } from '../../support/profile.ts'

test('no call reaches the store while a roll call is open, even if a check with a defect lets it pass', async (t) => {
  const clock = new TestClock()
  const storage = { ...storeWith(), lane: () => ({ get: async () => null }) } as unknown as Storage
  const repair = { isPossible: true, rollCall: { isOpen: true }, check: async () => false } as unknown as StoreRepair
  const journal = new Journal(clock, storage)
  const lane = new CheckedStorage({ storage, journal, repair, clock, abandoned: () => false }).lane('0')
  await t.throwsAsync(lane.get('a'), { message: /^invariant violated: no log is used/ })
  t.true(journal.isInDoubt)
})

test('a write whose answer a repair has overtaken is not confirmed', async (t) => {
  const clock = new TestClock()
  const answer = Promise.withResolvers<boolean>()
  const storage = { ...storeWith(), lane: () => ({ setIfAbsent: () => answer.promise }) } as unknown as Storage
  const check = () => Promise.reject(new StorageError('repairing'))
  const repair = { isPossible: true, rollCall: { isOpen: true }, check } as unknown as StoreRepair
  const journal = Object.assign(new Journal(clock, storage), { isInDoubt: false })
  const lane = new CheckedStorage({ storage, journal, repair, clock, abandoned: () => false }).lane('0')
  const writing = lane.setIfAbsent('a', Buffer.of(1))
  journal.doubt()
  await t.throwsAsync(lane.get('a'), { message: 'repairing' })
  answer.resolve(true)
  await t.throwsAsync(writing, { message: /before a repair/ })
})
