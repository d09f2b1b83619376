// A node tells by counters in the store whether others live: one that stands still proves something only while the store takes increments.
import test from 'ava'
import type { Clock } from '../../../../tc-core/base/runtime.ts'
import { StoreHeartbeat } from '../../../../tc-core/cluster/neighbors/store-heartbeat.ts'
import type { Lane } from '../../../../tc-core/storage/common/port.ts'

const TICK_MS = 50

/** How long the counter of a node that is gone has certainly stood still, after watching it for so long (ms). */
async function watched(ms: number, takesWrites: () => boolean, isStale = false): Promise<number> {
  let now = 1_000
  let timers: { at: number; then: () => void }[] = []
  const clock = {
    steady: () => now,
    timer: (after: number, then: () => void) => {
      timers.push({ at: now + after, then })
      return () => {}
    }
  } as unknown as Clock
  let own: Buffer | null = null
  const lane = {
    getMany: async () => [isStale ? null : own, Buffer.from('1:7')],
    set: async (_: string, value: Buffer) => {
      if (!takesWrites()) throw new Error('no space left')
      own = value
    }
  } as unknown as Lane
  const heartbeats = new StoreHeartbeat({ lane, clock, cluster: 'c', name: 'me', writer: 1n })
  for (const end = now + ms; now < end; now += TICK_MS) {
    const due = timers.filter(({ at }) => at <= now)
    timers = timers.filter(({ at }) => at > now)
    for (const { then } of due) then()
    heartbeats.beat()
    heartbeats.watch('gone')
    await new Promise(setImmediate)
  }
  return heartbeats.stillFor('gone')
}

test('a counter that stands still is noticed', async (t) => {
  const ms = await watched(10_000, () => true)
  t.true(ms > 9_000 && ms <= 10_000, `${ms} ms`)
})

test('a counter that only seems to stand still, because reads are stale, proves nothing', async (t) => {
  t.is(await watched(10_000, () => true, true), 0)
})

test('while the store answers but takes no increments, no counter proves anything', async (t) => {
  t.is(await watched(10_000, () => false), 0)
})
