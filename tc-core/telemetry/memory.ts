// Decides whether this process has enough memory for more transactions. The heap is measured after each full garbage
// collection. What has changed since then, and what live transactions can need later, is estimated by the replicas.
import { totalmem } from 'node:os'
import { constants, PerformanceObserver } from 'node:perf_hooks'
import { getHeapSpaceStatistics, getHeapStatistics } from 'node:v8'
import type { Logger } from '../base/logger.ts'
import { counter, type Family, gauge } from './metrics.ts'

/** Share of the heap above which begins are refused. */
const HEAP_LIMIT = 0.7
/** The same for the memory of the machine or container: the system kills a process that uses all of it. */
const PROCESS_LIMIT = 0.85
/** Live transactions may grow until this saturation, which is 75 % of the heap. V8 gives up at 80 %. */
const GROWTH_LIMIT = 0.75 / HEAP_LIMIT
/** The log says that memory is available again below this saturation, so that it does not flap. */
const RESUME_BELOW = 0.93
const MIB = 1024 * 1024
/** Inside an app, transactions may always take this much: refusing them would not free the app's own memory. */
const GUEST_BYTES = 16 * MIB
/** The app's own share of the limit above which a peer gives up its replicas, and below which it takes them again. */
const CROWDED = { above: 0.9, until: 0.8 }

/** How much of the memory the app itself takes. `severe`: transactions will soon be refused because of the app. */
export type Crowding = 'none' | 'some' | 'severe'

/** Sizes in bytes after a garbage collection. */
export interface MemoryReading {
  readonly heap: number
  readonly heapLimit: number
  /** Memory of the process outside its heap: buffers, other threads, code. */
  readonly outside: number
  /** Memory of the machine or the container. */
  readonly available: number
}

/** The memory of the transactions of one replica (bytes). */
export interface Footprint {
  /** On the heap now. */
  readonly objects: number
  /** What the transactions can need on the heap besides that: when they are unpacked, and in phase two. */
  readonly reserved: number
  /** Outside the heap, while they are packed. */
  readonly packed: number
}

const NOTHING: Footprint = { objects: 0, reserved: 0, packed: 0 }

/** Through this, a replica reports its footprint. */
export interface MemoryAccount {
  update(footprint: Footprint): void
  /** The replica is gone. Later updates are ignored. */
  close(): void
}

/**
 * `Full`: no transaction may begin. `Exhausted`: live ones may not grow either. These numbers are sent to other nodes.
 */
export const MemoryLevel = { Full: 1, Exhausted: 2 } as const

export interface MemoryUse {
  readonly level: number
  /** The heap that is used or reserved, and the limit from which begins are refused. A container may lower it. */
  readonly usedMiB: number
  readonly limitMiB: number
}

export class Memory {
  /** The number of processes that share the memory of the machine. */
  sharedBy = 1
  /** The number of coordinators that run inside an app, whose memory they share. */
  guests = 0
  /** Begins that were refused. */
  refused = 0
  /** The sums of all accounts. */
  readonly #total = { ...NOTHING }
  #accounts = 0
  /** The heap at the last measurement, without the objects of transactions. */
  #other = 0
  #outside = 0
  /** The heap that may be used or reserved. There is no limit before the first measurement. */
  #limit = Number.POSITIVE_INFINITY
  #logger: Logger | null = null
  #isLoggedFull = false
  #watching = false

  account(): MemoryAccount {
    let last: Footprint | null = NOTHING
    const total = this.#total
    this.#accounts++
    const replace = (next: Footprint) => {
      if (!last) return
      total.objects += next.objects - last.objects
      total.reserved += next.reserved - last.reserved
      total.packed += next.packed - last.packed
      last = next
    }
    return {
      update: (footprint) => {
        replace(footprint)
        this.#logChange()
      },
      close: () => {
        if (last) this.#accounts--
        replace(NOTHING)
        last = null
      }
    }
  }

  get #heap(): number {
    return this.#other + this.#total.objects
  }

  get #needed(): number {
    return this.#heap + this.#total.reserved
  }

  /** Memory that is used or reserved, as a share of what transactions may use. At 1 or more, it is full. */
  get saturation(): number {
    return this.#needed / this.#limit
  }

  get #own(): number {
    return this.#total.objects + this.#total.reserved
  }

  #isGranted(bytes: number): boolean {
    return this.guests > 0 && bytes < GUEST_BYTES
  }

  get crowding(): Crowding {
    const share = this.guests > 0 ? this.#other / this.#limit : 0
    if (share < CROWDED.until) return 'none'
    return share >= CROWDED.above && this.#own >= GUEST_BYTES / 4 ? 'severe' : 'some'
  }

  /** Null while transactions may begin. */
  get full(): MemoryUse | null {
    // Begins stop before the granted memory is used up, because live transactions need to be able to grow.
    if (this.saturation < 1 || this.#isGranted(this.#own * GROWTH_LIMIT)) return null
    const level = this.hasRoomFor(0) ? MemoryLevel.Full : MemoryLevel.Exhausted
    return { level, usedMiB: mib(this.#needed), limitMiB: mib(this.#limit) }
  }

  /** The memory that transactions may take. */
  get #room(): number {
    return Math.max(this.#limit - this.#other, this.guests > 0 ? GUEST_BYTES : 0)
  }

  /** The memory for each replica. Followers get a share too, because they hold as much as leaders. */
  get roomPerReplica(): number {
    return this.#room / Math.max(1, this.#accounts)
  }

  get isHalfFull(): boolean {
    return this.#own >= this.#room / 2
  }

  /** Whether live transactions may grow by this many bytes. */
  hasRoomFor(bytes: number): boolean {
    return this.#needed + bytes < this.#limit * GROWTH_LIMIT || this.#isGranted(this.#own + bytes)
  }

  /**
   * The heap itself is nearly full. This happens if the transactions were admitted with more memory, or by a version
   * that reserved too little.
   */
  get isShort(): boolean {
    return this.#heap >= this.#limit * GROWTH_LIMIT && !this.#isGranted(this.#total.objects)
  }

  /** Evaluates a measurement taken after a full garbage collection. */
  evaluate({ heap, heapLimit, outside, available }: MemoryReading, logger: Logger): void {
    const { objects, packed } = this.#total
    this.#other = heap - objects
    // Packed bytes are freed when their transactions become objects, and those are reserved.
    this.#outside = Math.max(0, outside - packed)
    this.#limit = Math.max(1, Math.min(heapLimit * HEAP_LIMIT, available * PROCESS_LIMIT - this.#outside))
    this.#logger = logger
    this.#logChange()
  }

  #logChange(): void {
    const isFull = this.#isLoggedFull
      ? this.saturation >= RESUME_BELOW && !this.#isGranted(2 * this.#own)
      : this.full !== null
    if (isFull === this.#isLoggedFull) return
    this.#isLoggedFull = isFull
    const fields = {
      heapMiB: mib(this.#heap),
      reservedMiB: mib(this.#total.reserved),
      limitMiB: mib(this.#limit),
      outsideMiB: mib(this.#outside)
    }
    if (isFull)
      this.#logger?.warn({ code: 'SEATA_MEMORY_FULL', ...fields }, 'memory is full: new transactions are refused')
    else this.#logger?.info(fields, 'memory is available again: new transactions are accepted')
  }

  /** Measures now, and after every full garbage collection. Further calls have no effect. */
  watch(logger: Logger): void {
    if (this.#watching) return
    this.#watching = true
    this.evaluate(measure(), logger)
    new PerformanceObserver((list) => {
      const collections = list.getEntries() as unknown as { detail: { kind: number } }[]
      if (collections.some(({ detail }) => detail.kind === constants.NODE_PERFORMANCE_GC_MAJOR))
        this.evaluate(measure(), logger)
    }).observe({ entryTypes: ['gc'] })
  }

  get families(): Family[] {
    return [
      gauge(
        'seata_memory_saturation',
        'Used or reserved share of the memory that transactions may take, 0 to 1.',
        () => [{ labels: {}, value: this.saturation }]
      ),
      counter('seata_memory_refused_total', 'Begins that were refused because memory is full.', () => [
        { labels: {}, value: this.refused }
      ])
    ]
  }
}

function mib(bytes: number): number {
  return Math.round(bytes / MIB)
}

/**
 * The heap limit for long-lived objects (bytes). V8's own limit includes up to 192 MiB for young objects if the size of
 * the old space was set. With an old space of 256 MiB, 70 % of V8's limit would be more than there is.
 * @param flags the flags that Node was started with
 */
export function limitOf(heapLimit: number, flags: string): number {
  const flag = [...flags.matchAll(/--max[-_]old[-_]space[-_]size[=\s]+(\d+)/g)].at(-1)
  return flag && Number(flag[1]) > 0 ? Math.min(heapLimit, Number(flag[1]) * MIB) : heapLimit
}

/** Flags on the command line override those in NODE_OPTIONS, so they come last. */
const FLAGS = [process.env.NODE_OPTIONS ?? '', ...process.execArgv].join(' ')

let lastResidentBytes = 0

function residentBytes(): number {
  try {
    lastResidentBytes = process.memoryUsage.rss()
  } catch {
    // On Linux this opens a file. A process that has run out of file descriptors must not crash here.
  }
  return lastResidentBytes
}

function measure(): MemoryReading {
  const { heap_size_limit, total_physical_size: held } = getHeapStatistics()
  // Young objects were created since the collection, and most are garbage already: tens of MiB while a log is read.
  const old = getHeapSpaceStatistics().filter(({ space_name }) => !space_name.startsWith('new_'))
  const heap = old.reduce((sum, { space_used_size }) => sum + space_used_size, 0)
  const heapLimit = limitOf(heap_size_limit, FLAGS)
  // Without a limit, the system returns 0 or more than the machine has.
  const available = Math.min(process.constrainedMemory() || Number.POSITIVE_INFINITY, totalmem()) / memory.sharedBy
  return { heap, heapLimit, outside: Math.max(0, residentBytes() - held), available }
}

/** The instance for this process. */
export const memory = new Memory()
