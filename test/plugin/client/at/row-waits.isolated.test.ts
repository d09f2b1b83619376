// How long a statement waits for a row, on a clock that only its own attempts move.
import { mock } from 'node:test'
import test from 'ava'
import { type AtOptions, readAtOptions } from '../../../../plugin/client/at/definitions.ts'
import { MAX_WAITERS, RowWaits } from '../../../../plugin/client/at/row-waits.ts'
import { SeataError } from '../../../../plugin/client/common/errors.ts'

let now = 0
mock.method(performance, 'now', () => now)

function wait(
  waits: RowWaits,
  transaction: object,
  attempt: () => number,
  held: 'nothing' | 'connection' | 'rows' = 'nothing'
): Promise<unknown> {
  const scope = { xid: 'a:1:5', timeLeft: Infinity, signal: {}, ...transaction } as never
  return waits
    .retry(scope, held, async () => {
      const conflict = new SeataError(
        'SEATA_LOCK_CONFLICT',
        `Global lock on [stock:1] is holding by xid a:1:${attempt()} branchId 1`
      )
      waits.note(conflict, { lockKeys: 'stock:1', areFree: async () => true })
      throw conflict
    })
    .catch(() => {})
}

async function secondsWaited(holder: () => number, transaction = {}, options: AtOptions = {}): Promise<number> {
  now = -1000
  await wait(new RowWaits(readAtOptions(options), 10), transaction, () => {
    now += 1000
    return holder()
  })
  return now / 1000
}

test.serial(
  'of two transactions that wait for each other, one gives up early, and both before their timeouts',
  async (t) => {
    t.deepEqual([await secondsWaited(() => 4), await secondsWaited(() => 6)], [10, 5])
    t.deepEqual(
      [await secondsWaited(() => 4, { timeLeft: 4000 }), await secondsWaited(() => 6, { timeLeft: 4000 })],
      [2, 1]
    )
  }
)

test.serial('a row that changes hands gets the whole wait, unless the user has set the retries', async (t) => {
  t.deepEqual([await secondsWaited(() => 6 + now), await secondsWaited(() => 4, {}, { lockRetries: 2 })], [10, 2])
})

test.serial('a caller beyond the limit does not wait, and a rollback ends all waits', async (t) => {
  const waits = new RowWaits(readAtOptions({ lockTimeout: 1000, lockRetries: 0 }), 10)
  const signal = { aborted: false }
  const all = Array.from({ length: MAX_WAITERS + 1 }, (_, i) => wait(waits, { signal }, () => 4).then(() => i))
  t.is(await Promise.race(all), MAX_WAITERS)
  signal.aborted = true
  await Promise.all(all)
})

test.serial('after a short wait has failed, the next for that holder fails at once', async (t) => {
  const waits = new RowWaits(readAtOptions({ lockTimeout: 1000, lockRetries: 1 }), 10)
  const attempts: number[] = []
  for (const holder of [3, 3, 4]) await wait(waits, {}, () => attempts.push(holder) && holder, 'rows')
  t.deepEqual(attempts, [3, 3, 3, 4, 4])
})

test.serial('each waiter gives its place back', async (t) => {
  const waits = new RowWaits(readAtOptions({ lockTimeout: 2000, lockRetries: 0 }), 2)
  for (const _ of [1, 2, 3]) {
    now = 0
    await wait(waits, {}, () => (now += 1000) && 4, 'connection')
    t.is(now, 3000)
  }
})
