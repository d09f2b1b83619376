// A value that the store will never accept is reported as an error, not retried like an outage.
import test from 'ava'
import { Keys } from '../../../../tc-core/replication/keys.ts'
import { writeSlot } from '../../../../tc-core/replication/slot.ts'
import { type Storage, ValueTooLarge } from '../../../../tc-core/storage/common/port.ts'
import { MemoryData, openMemory } from '../../../../tc-core/storage/memory.ts'
import { GlobalStatus } from '../../../../tc-core/wire/messages/codes.ts'
import { TestClock } from '../../../support/clock.ts'
import { NodeHarness } from '../../../support/coordinator.ts'

/** A store that accepts no values above `max` bytes. */
function small(data: MemoryData, max: () => number): Storage {
  const storage = openMemory(data)
  return {
    ...storage,
    lane: (name) => {
      const lane = storage.lane(name)
      return {
        get: (key) => lane.get(key),
        getMany: (keys) => lane.getMany(keys),
        set: (key, value) => lane.set(key, value),
        delete: (keys) => lane.delete(keys),
        setIfAbsent: async (key, value) => {
          if (value.length > max()) throw new ValueTooLarge(`${value.length} bytes are too many`)
          return lane.setIfAbsent(key, value)
        }
      }
    }
  }
}

test('a value that is too large is tried once, and the error names the reason', async (t) => {
  let tries = 0
  const options = {
    lane: small(new MemoryData(), () => {
      tries++
      return 10
    }).lane('0'),
    sleep: () => Promise.resolve(),
    onTrouble: () => t.fail('the store is well'),
    abandoned: () => false
  }
  const error = { code: 'SEATA_VALUE_TOO_LARGE', message: /20 bytes are too many/ }
  await t.throwsAsync(writeSlot(options, new Keys('test', 0).entry(1), Buffer.alloc(20)), error)
  t.is(tries, 1)
})

test('a fragment whose record is too large reports that, drops the record, and serves again from its log', async (t) => {
  let max = 100_000
  const runtime = TestClock.automatic()
  const h = new NodeHarness({ storage: small(new MemoryData(), () => max), runtime })
  t.teardown(() => h.node.stop(0))
  await h.node.start()
  const xid = await h.begin()
  max = 200
  const begins = Array.from({ length: 20 }, () => h.request({ type: 1, timeout: 1000, transactionName: 'x' }))
  t.true((await Promise.all(begins)).every((answer) => answer === 'lost'))
  const [fragment] = h.node.health.fragments
  t.is(fragment!.role, 'stopped')
  t.regex(fragment!.trouble!, /bytes are too many/)
  await runtime.until(() => h.node.health.ok)
  t.is(await h.status(xid), GlobalStatus.Begin)
})
