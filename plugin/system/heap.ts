// Tunes V8's garbage collection for a server. By default, V8 collects a small heap every two seconds under load, with
// pauses of 30 to 40 ms. That is more than a hundredth of the time, so these pauses determined the p99 latency.
import { availableParallelism } from 'node:os'
import { constants, PerformanceObserver } from 'node:perf_hooks'
import { getHeapSpaceStatistics, getHeapStatistics, setFlagsFromString } from 'node:v8'

/** A small heap may grow by this percentage of its live data before the next collection. */
const GROWTH_PERCENT = 400
/** With more live data than this (bytes), V8 decides: memory matters then, and collections are rare. */
const SMALL_BYTES = 64 * 1024 * 1024
/**
 * With this few cores, the waiting thread collects the young generation itself, because helper threads would have to
 * wait for a core first.
 */
const FEW_CORES = 2
/** The young generation stops growing above this size (bytes). It doubles, so it stops at 8 MiB instead of 64. */
const YOUNG_BYTES = 6 * 1024 * 1024

/**
 * Call this once, in a process of our own: V8 flags apply to the whole process. The limit of the heap does not change.
 * @param set, cores only tests pass these
 */
export function tuneHeap(set: (flag: string) => void = setFlagsFromString, cores = availableParallelism()): void {
  if (cores <= FEW_CORES) set('--no-parallel-scavenge')
  // Once most objects of a kind have survived a collection, as during a peak, V8 creates all further ones in the old
  // generation. Dead ones there keep the young objects that they refer to alive, and each collection copies those:
  // pauses of 25 to 35 ms instead of 5.
  set('--no-allocation-site-pretenuring')
  let growing = false
  const decide = () => {
    if (getHeapStatistics().used_heap_size < SMALL_BYTES === growing) return
    growing = !growing
    set(`--heap-growing-percent=${growing ? GROWTH_PERCENT : 0}`)
  }
  decide()
  new PerformanceObserver((list) => {
    const collections = list.getEntries() as unknown as { detail: { kind: number } }[]
    if (collections.some(({ detail }) => detail.kind === constants.NODE_PERFORMANCE_GC_MAJOR)) decide()
  }).observe({ entryTypes: ['gc'] })
}

/** Turns off parallel scavenging if several processes together leave hardly any cores for helper threads. */
export function shareCores(processes: number, set = setFlagsFromString, cores = availableParallelism()): void {
  if (cores / processes <= FEW_CORES) set('--no-parallel-scavenge')
}

/**
 * Collects the young generation more often, which saves memory and shortens the pauses of nodes. HTTP/2 keeps its
 * streams in a small Map, and nearly everything that passes through one survives such a collection
 * (base/collections.ts explains why). A node copied 9 of 50 MB each time, for 10 to 30 ms.
 */
export function keepYoungSmall(): void {
  let factor = 2
  new PerformanceObserver(() => {
    // Keep checking, because V8 shrinks the young generation again in quiet times.
    const wanted = youngBytes() < YOUNG_BYTES ? 2 : 1
    if (wanted !== factor) setFlagsFromString(`--semi-space-growth-factor=${(factor = wanted)}`)
  }).observe({ entryTypes: ['gc'] })
}

/** The size that the young generation may reach before it is collected. */
function youngBytes(): number {
  const young = getHeapSpaceStatistics().find((space) => space.space_name === 'new_space')
  return young ? young.space_used_size + young.space_available_size : 0
}
