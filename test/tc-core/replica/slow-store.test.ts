// Tells a store that is slow from a hiccup and from an outage.
import test from 'ava'
import { LONG_STALL_MS, STALL_MS } from '../../../tc-core/link/failover-times.ts'
import { StoreLatency } from '../../../tc-core/replica/common/store-latency.ts'
import { StallLimit } from '../../../tc-core/replica/leader/stall-limit.ts'

test('a leader waits longer only while the store is slow', (t) => {
  const limit = new StallLimit()
  const after = (at: number, ms: number) => {
    limit.confirmed(at, at + ms)
    return limit.ms
  }
  t.deepEqual([after(0, 300), after(1_000, 9_000)], [STALL_MS, STALL_MS])
  t.deepEqual([after(10_000, 900), after(11_000, 1), after(16_000, 1)], [LONG_STALL_MS, LONG_STALL_MS, STALL_MS])
})

test('the latency ignores a hiccup, and is not known without calls', (t) => {
  const latency = new StoreLatency()
  const seen = [1, 1, 1, 900, 500, 500, 500].map((ms, second) => {
    latency.add(second * 1_000, ms)
    return latency.ms(second * 1_000)
  })
  t.deepEqual([...seen, latency.ms(30_000)], [undefined, undefined, undefined, 1, 1, 1, 500, undefined])
})
