// The simulated store: a map behind the network, with the failures of real engines. Each call takes effect atomically between request and answer. The
// calls of a lane take effect in order, except those whose outcome is unknown.

import { crc32 } from 'node:zlib'
import { SIZES } from '../../tc-core/base/limits.ts'
import {
  checkExpected,
  checkSize,
  isExpected,
  type Lane,
  type Primary,
  type Replication,
  type Storage,
  StorageError,
  ValueMissing
} from '../../tc-core/storage/common/port.ts'
import { firstKeyIn } from '../../tc-core/storage/memory.ts'
import type { Random } from '../tc-core/core/random.ts'
import type { Machine } from './machine.ts'
import type { Network } from './network.ts'
import type { Event, Time } from './time.ts'

/** The host name of the store in the simulated network. */
export const KV_HOST = 'kv'

/** Probabilities of failures, and other conditions. */
export interface KvConditions {
  /** The call fails and has no effect. */
  lost: number
  /** The call fails, but has taken effect. */
  applied: number
  /** The call fails, but takes effect some time later. */
  late: number
  /** Maximum additional time of a write (ms). */
  slow: number
  /** The store does not answer. */
  silent: boolean
}

export const NORMAL: KvConditions = { lost: 0.0005, applied: 0.0005, late: 0.0005, slow: 0, silent: false }

/** A write that has timed out may still be applied within this time. */
export const TIMED_OUT_MS = 2_000

type CallKind = keyof Lane | 'insert'

interface Call {
  /** The failovers before it was made. */
  readonly era: number
  readonly machine: Machine
  /** The first key if there are several. */
  readonly key: string
  readonly lane: Queue
  readonly isWrite: boolean
  readonly effect: () => unknown
  resolve(value: unknown): void
  reject(error: Error): void
  /** If the machine is paused before the call arrives, the call is not sent until it resumes. */
  readonly stuck: boolean
  arrived: boolean
  /** Fires when the caller gives up. */
  timeout: Event
  /** The caller has its answer, or an error. */
  over: boolean
}

/** The pending calls of a lane, in order. */
interface Queue {
  readonly calls: Call[]
  lastArrival: number
  lastAnswer: number
}

export class Kv {
  /** What the server says of itself. */
  replication: Replication = 'none'
  readonly values = new Map<string, Buffer>()
  readonly deleted = new Map<string, Buffer>()
  /** Deleted keys that reappeared. The product does not have to delete them again. */
  readonly restored = new Set<string>()
  conditions: KvConditions = NORMAL
  /** The timeout of a call (ms). */
  callMs = 400
  /** How much longer a call takes on its way (ms). */
  lateMs: (from: Machine, isWrite: boolean) => number = () => 0
  readonly #time: Time
  readonly #network: Network
  readonly #random: Random
  quorumWrites = false
  readonly #linearizable: boolean
  /** Called when a key is written for the first time. */
  readonly #first: (key: string, value: Buffer) => void
  readonly #ever = new Set<string>()
  /** How often each key was deleted. Snapshots are so frequent here that a late write may arrive after both deletions of a chunk. */
  readonly #deletions = new Map<string, number>()
  /** Called for every call before it is sent. */
  onCall: (machine: Machine, kind: CallKind, key: string) => void = () => {}
  /** Called when a deleted key is written again. */
  onReuse: (key: string) => void = () => {}
  /** Called when a key is added for the second time, whatever has removed it. */
  onRewrite: (key: string) => void = () => {}
  /** The leaders of a node append in common rounds. */
  embedded = false
  /** How a write checks the value that it builds on: in the same step as etcd does, after the write as Redis does, or not at all. */
  anchors: 'atomic' | 'afterwards' | 'ignored' = 'atomic'
  /** Older states of the keys with a prefix, which some hosts read. */
  readonly #frozen = new Set<{ host: string; prefix: string; values: ReadonlyMap<string, Buffer> }>()
  /** The size limit of values in bytes. */
  maxValueBytes = SIZES.value
  /** Calls for keys with this prefix are not answered, as if one of several Raft groups had lost its quorum. Empty: none. */
  blocked = ''
  /** Selects calls that never arrive. Their callers wait until they give up. */
  isLost: (from: Machine, key: string) => boolean = () => false
  /** Half of the writes that time out still take effect, even across a cut route. */
  appliesTimedOut = true
  /** Selects writes that are held back until `release`. Their callers get an error. */
  isHeld: (key: string) => boolean = () => false
  readonly #held: Call[] = []
  /** Selects keys that are never deleted: an injected bug. */
  isUndeletable: (key: string) => boolean = () => false
  onAdd: (key: string, value: Buffer) => void = () => {}
  onPutBack: (key: string) => void = () => {}
  #era = 0
  calls = 0
  errors = 0
  /** So many writes were refused, because the value before them was missing. */
  missingAnchors = 0

  constructor(network: Network, random: Random, linearizable: boolean, first: (key: string, value: Buffer) => void) {
    this.#time = network.time
    this.#network = network
    this.#random = random
    this.#linearizable = linearizable
    this.#first = first
  }

  /** All deleted keys with this prefix reappear, except those that were written again. */
  restoreAll(prefix: string): void {
    for (const [key, value] of this.deleted) {
      if (key.startsWith(prefix)) this.#restore(key, value)
    }
  }

  /** Some of the keys that were deleted last reappear. */
  restoreSome(count: number): void {
    const keys = [...this.deleted.keys()]
    for (let n = 0; n < count && keys.length > 0; n++) {
      const key = keys[keys.length - 1 - this.#random.below(Math.min(keys.length, 40))]!
      this.#restore(key, this.deleted.get(key)!)
    }
  }

  /** The store loses everything that was written since it had these values. */
  goBack(older: ReadonlyMap<string, Buffer>): void {
    this.values.clear()
    for (const [key, value] of older) this.values.set(key, value)
  }

  /** Another server takes over with these values. Late writes end with the server that had got them. */
  failOver(older: ReadonlyMap<string, Buffer>): void {
    this.goBack(older)
    this.#era++
  }

  primary(machine: Machine): Primary {
    const queue: Queue = { calls: [], lastArrival: 0, lastAnswer: 0 }
    const { values } = this
    return {
      replication: async () => this.replication,
      read: (keys, bytes) =>
        this.#call(machine, queue, 'getMany', '', () => keys.map((key) => values.get(key)?.subarray(0, bytes) ?? null)),
      insert: (writes, after, guard) => {
        this.onCall(machine, 'insert', writes[0]!.key)
        return this.#call(machine, queue, 'insert', writes[0]!.key, () => {
          if (guard && !isExpected(guard, values.get(guard.key))) return false
          if (writes.some(({ key }) => values.has(key)) || (after && !isExpected(after, values.get(after.key))))
            return false
          this.onPutBack(writes[0]!.key)
          return writes.every(({ key, value }) => this.#add(key, value))
        })
      }
    }
  }

  /** If reads may be stale, the host reads the keys with this prefix as they are now, until the returned function is called. */
  freezeReads(host: string, prefix = ''): () => void {
    const frozen = { host, prefix, values: new Map(this.values) }
    if (!this.#linearizable) this.#frozen.add(frozen)
    return () => void this.#frozen.delete(frozen)
  }

  #read({ host }: Machine, key: string): Buffer | null {
    for (const frozen of this.#frozen)
      if (frozen.host === host && key.startsWith(frozen.prefix)) return frozen.values.get(key) ?? null
    return this.values.get(key) ?? null
  }

  #restore(key: string, value: Buffer): void {
    if (this.values.has(key)) return
    this.values.set(key, value)
    this.restored.add(key)
  }

  storage(machine: Machine): Storage {
    return {
      url: 'sim:',
      profile: {
        embedded: this.embedded,
        linearizableReads: this.#linearizable,
        quorumWrites: this.quorumWrites,
        atomicAnchors: this.anchors === 'atomic',
        // Redis has neither.
        firstKey: this.anchors === 'afterwards' ? null : (first, last) => this.#firstKey(machine, first, last),
        primary: null
      },
      maxValueBytes: SIZES.value,
      lane: () => this.#lane(machine),
      close: async () => {}
    }
  }

  #firstKey(machine: Machine, first: string, last: string): Promise<string | null> {
    const queue: Queue = { calls: [], lastArrival: 0, lastAnswer: 0 }
    return this.#call(machine, queue, 'get', first, () => firstKeyIn(this.values.keys(), first, last))
  }

  #lane(machine: Machine): Lane {
    const queue: Queue = { calls: [], lastArrival: 0, lastAnswer: 0 }
    const { values, deleted } = this
    const call = <T>(kind: CallKind, key: string, effect: () => T) => {
      const made = this.#call(machine, queue, kind, key, effect)
      this.onCall(machine, kind, key)
      return made
    }
    return {
      setIfAbsent: async (key, value, after) => {
        checkSize(value, this.maxValueBytes)
        const copy = Buffer.from(value)
        return call('setIfAbsent', key, () => {
          if (after && this.anchors === 'atomic') checkExpected(after, values.get(after.key) ?? null)
          const isNew = this.#add(key, copy)
          if (after && this.anchors === 'afterwards') checkExpected(after, values.get(after.key) ?? null)
          return isNew
        })
      },
      get: (key) => call('get', key, () => this.#read(machine, key)),
      getMany: (keys) => call('getMany', keys[0] ?? '', () => keys.map((key) => this.#read(machine, key))),
      set: async (key, value) => {
        checkSize(value, this.maxValueBytes)
        const copy = Buffer.from(value)
        return call('set', key, () => {
          values.set(key, copy)
          if ((this.#deletions.get(key) ?? 0) > 1) this.restored.add(key)
        })
      },
      delete: (keys, cover) => {
        const names = [...keys]
        // A deletion may fail half-way, and the error does not say where.
        const upTo = this.#random.next() < 0.9 ? names.length : this.#random.below(names.length + 1)
        return call('delete', names[0] ?? '', () => {
          // Only SQL stores check this, and only they fail over.
          if (cover && this.#era > 0 && !values.has(cover)) return
          for (const key of names.slice(0, upTo)) {
            if (this.isUndeletable(key)) continue
            const value = values.get(key)
            if (value) deleted.set(key, value)
            values.delete(key)
            this.#deletions.set(key, (this.#deletions.get(key) ?? 0) + 1)
          }
          if (upTo < names.length) throw new StorageError('some are deleted')
        })
      }
    }
  }

  #add(key: string, value: Buffer): boolean {
    if (this.values.has(key)) return false
    this.values.set(key, value)
    this.onAdd(key, value)
    if (this.deleted.has(key)) this.onReuse(key)
    if (this.#ever.has(key)) this.onRewrite(key)
    else {
      this.#ever.add(key)
      this.#first(key, value)
    }
    return true
  }

  #call<T>(machine: Machine, lane: Queue, kind: CallKind, key: string, effect: () => T): Promise<T> {
    this.calls++
    this.#time.mix(crc32(key))
    return new Promise<T>((resolve, reject) => {
      const timeout = this.#time.after(this.callMs, () => this.#timeOut(call))
      const call: Call = {
        era: this.#era,
        machine,
        key,
        lane,
        isWrite: kind !== 'get' && kind !== 'getMany',
        effect,
        stuck: this.#random.next() < 0.6,
        arrived: false,
        timeout,
        over: false,
        resolve: resolve as Call['resolve'],
        reject
      }
      lane.calls.push(call)
      this.#send(call)
    })
  }

  #send(call: Call): void {
    const { lane, machine } = call
    const ms = this.#network.delay(machine.host, KV_HOST) + this.lateMs(machine, call.isWrite)
    // The call waits in the socket until the route is restored, or the caller gives up.
    const isBlocked = (this.blocked !== '' && call.key.startsWith(this.blocked)) || this.isLost(call.machine, call.key)
    if (ms === Number.POSITIVE_INFINITY || this.conditions.silent || isBlocked) {
      this.#time.after(20, () => call.over || this.#send(call))
      return
    }
    const work = call.isWrite ? 0.3 + this.#random.next() * 0.7 + this.#random.next() * this.conditions.slow : 0.05
    lane.lastArrival = Math.max(lane.lastArrival, this.#time.now + ms + work)
    this.#time.at(lane.lastArrival, () => this.#arrive(call))
  }

  #arrive(call: Call): void {
    const { machine } = call
    // If the process was paused before the call was sent, it is sent when the process resumes.
    if (machine.paused && call.stuck) return machine.enter(() => this.#arrive(call))
    call.arrived = true
    const { calls } = call.lane
    while (calls[0]?.arrived) this.#carryOut(calls.shift()!)
  }

  #carryOut(call: Call): void {
    if (call.over) return
    const chance = this.#random.next()
    const { lost, applied, late } = this.conditions
    if (!call.machine.alive && this.#random.next() < 0.5) return
    call.timeout.run = null
    if (call.isWrite && this.isHeld(call.key)) {
      this.#held.push(call)
      return this.#fail(call, 'unknown')
    }
    if (chance < lost) return this.#fail(call, 'lost')
    if (chance < lost + late && call.isWrite) {
      this.#time.after(this.#random.below(this.#random.next() < 0.5 ? 100 : 3_000), () => this.#applyLate(call))
      return this.#fail(call, 'unknown')
    }
    let result: unknown
    try {
      result = call.effect()
    } catch (error) {
      if (!(error instanceof StorageError)) throw error
      if (!(error instanceof ValueMissing)) return this.#fail(call, error.message)
      this.missingAnchors++
      call.over = true
      return this.#answer(call, () => call.reject(error))
    }
    if (chance < lost + late + applied) return this.#fail(call, 'done, but unknown')
    call.over = true
    this.#answer(call, () => call.resolve(result))
  }

  /** Applies the held writes in order, and forgets those that do not arrive. */
  release(arrives = () => true): void {
    this.isHeld = () => false
    for (const call of this.#held.splice(0)) if (arrives()) this.#applyLate(call)
  }

  #applyLate(call: Call): void {
    if (call.era < this.#era) return
    try {
      call.effect()
    } catch (error) {
      // The caller already has an error.
      if (!(error instanceof StorageError)) throw error
    }
  }

  #fail(call: Call, text: string): void {
    this.errors++
    call.over = true
    this.#answer(call, () => call.reject(new StorageError(`injected: ${text}`)))
  }

  #answer(call: Call, then: () => void): void {
    const { machine, lane, reject } = call
    const ms = this.#network.delay(KV_HOST, machine.host)
    const isCut = ms === Number.POSITIVE_INFINITY
    // If the route is cut, the answer is lost and the engine sees a broken connection.
    lane.lastAnswer = Math.max(lane.lastAnswer, this.#time.now + (isCut ? this.callMs : ms))
    this.#time.at(lane.lastAnswer, () => machine.enter(isCut ? () => reject(new StorageError('no answer')) : then))
  }

  /** The caller gives up. The call may still take effect. */
  #timeOut(call: Call): void {
    if (call.over) return
    // The timeout does not pass while the process is paused.
    if (call.machine.paused) {
      call.timeout = this.#time.after(100, () => this.#timeOut(call))
      return
    }
    call.over = true
    const { calls } = call.lane
    const place = calls.indexOf(call)
    if (place >= 0) calls.splice(place, 1)
    this.errors++
    if (call.isWrite && this.appliesTimedOut && this.#random.next() < 0.5) {
      this.#time.after(this.#random.below(TIMED_OUT_MS), () => this.#applyLate(call))
    }
    call.machine.enter(() => call.reject(new StorageError('no answer')))
    while (calls[0]?.arrived) this.#carryOut(calls.shift()!)
  }
}
