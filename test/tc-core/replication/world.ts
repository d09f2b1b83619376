// A simulated world for the log: three replicas run the real code on one store, and random numbers decide when each operation is executed. Replicas
// may be frozen between any two steps, and any write may be executed again later, unnoticed. The judge is independent: there is one history,
// everything applied or acknowledged is a prefix of it, and every value was decided on exactly the history to which it is applied.

import { Appender } from '../../../tc-core/replication/append.ts'
import { findLeads, saveSnapshot, trim } from '../../../tc-core/replication/barrier.ts'
import { searchLeftovers } from '../../../tc-core/replication/chunk-sweep.ts'
import { appendTransfer, claim } from '../../../tc-core/replication/claim.ts'
import { type LogContext, type SnapshotLoader, startPosition } from '../../../tc-core/replication/context.ts'
import { readOn } from '../../../tc-core/replication/follow.ts'
import { Keys } from '../../../tc-core/replication/keys.ts'
import { RecordKind } from '../../../tc-core/replication/record.ts'
import { keeps, type Rule } from '../../../tc-core/replication/rules.ts'
import { Abandoned } from '../../../tc-core/replication/slot.ts'
import { checkExpected, type Lane, StorageError } from '../../../tc-core/storage/common/port.ts'
import { storeWith } from '../../support/profile.ts'
import { type Random, random } from '../core/random.ts'
import { type Saved, sourceOf, whole } from './loading.ts'

export class Breach extends Error {}

const WINDOW = 2
const KEYS = new Keys('test', 0)

interface Op {
  readonly replica: number
  run(): void
}

/** Those of one leader. */
interface Snapshots {
  readonly all: Promise<void>[]
  isBusy: boolean
  base: Saved | null
}

export class World {
  readonly r: Random
  readonly without: Rule | undefined
  readonly values = new Map<string, Buffer>()
  /** Operations that replicas wait for. */
  readonly pending: Op[] = []
  /** Every set-if-absent that was ever issued. */
  readonly issued: [string, Buffer][] = []
  /** The one history. */
  canon: readonly number[] = []
  lastValue = 0
  breach: Breach | null = null
  /** Leads that were transferred. */
  handOvers = 0
  /** Leads that were accepted without a claim. */
  takenOver = 0
  /** Snapshots that were saved as a delta. */
  deltas = 0
  closed = false
  /** Scales the chance of a new leader. In some walks leaders stay long enough for several snapshots. */
  readonly #unrest: number
  #awake: readonly number[] = [0, 1, 2]
  /** The state of each live replica, and the index of a transfer record that names it, once it has heard of it. */
  readonly #lives: ({ readonly writer: bigint; passed: number } | null)[] = [null, null, null]

  constructor(seed: number, without?: Rule) {
    this.r = random(seed)
    this.without = without
    this.#unrest = seed % 4 === 0 ? 0.05 : 1
    for (let replica = 0; replica < 3; replica++) void this.#live(replica)
  }

  /** Runs `steps` operations. Returns the breach that was found. */
  async run(steps: number): Promise<Breach | null> {
    for (let i = 0; i < steps && !this.breach; i++) {
      await settle()
      if (this.issued.length > 0 && this.r.next() < 0.1) this.#setIfAbsent(...this.r.pick(this.issued))
      else this.#runOne()
    }
    this.closed = true
    return this.breach
  }

  /** Executes an operation of a replica that is awake. From time to time, other replicas are awake. */
  #runOne(): void {
    if (this.r.next() < 0.03) this.#awake = [0, 1, 2].filter(() => this.r.next() < 0.6)
    const ready = this.pending.filter((op) => this.#awake.includes(op.replica))
    if (ready.length === 0) return
    const op = this.r.pick(ready)
    this.pending.splice(this.pending.indexOf(op), 1)
    op.run()
  }

  #setIfAbsent(key: string, value: Buffer): boolean {
    if (this.values.has(key)) return false
    this.values.set(key, value)
    return true
  }

  /** Everything that was ever applied or acknowledged has to be a prefix of one history. */
  check(who: string, history: readonly number[]): void {
    const [short, long] = history.length < this.canon.length ? [history, this.canon] : [this.canon, history]
    if (short.some((value, i) => value !== long[i])) {
      this.breach ??= new Breach(`${who} has ${history}, but ${this.canon} stands`)
    }
    this.canon = long
  }

  #later<T>(replica: number, effect: () => T): Promise<T> {
    return new Promise((resolve, reject) => {
      const run = () => {
        try {
          resolve(effect())
        } catch (error) {
          reject(error as Error)
        }
      }
      this.pending.push({ replica, run })
    })
  }

  #lane(replica: number): Lane {
    const later = <T>(effect: () => T) => this.#later(replica, effect)
    const { values, r } = this
    return {
      setIfAbsent: (key, value, after) => {
        const bytes = Buffer.from(value)
        this.issued.push([key, bytes])
        return later(() => {
          const fate = r.next()
          if (fate < 0.05) throw new StorageError('lost')
          // Anchors would also stop some breaches that other rules are there for.
          const anchor = this.without ? undefined : after
          if (anchor && fate < 0.5) checkExpected(anchor, values.get(anchor.key) ?? null)
          const wrote = this.#setIfAbsent(key, bytes)
          if (anchor) checkExpected(anchor, values.get(anchor.key) ?? null)
          if (fate < 0.1) throw new StorageError('done, but unknown')
          return wrote
        })
      },
      get: (key) => later(() => values.get(key) ?? null),
      getMany: (keys) => later(() => keys.map((key) => values.get(key) ?? null)),
      set: (key, value) => later(() => void values.set(key, Buffer.from(value))),
      delete: async (keys) => {
        // A trim may stop anywhere.
        for (const key of keys) await later(() => void values.delete(key))
      }
    }
  }

  /** The life of a replica: follow, sometimes claim, lead until deposed, start again. */
  async #live(replica: number): Promise<void> {
    while (!this.closed) {
      const machine = new Machine()
      const life = { over: false }
      const log = this.#context(replica, machine, life)
      this.#lives[replica] = { writer: log.writer, passed: 0 }
      try {
        if (await this.#follow(replica, log, machine)) await this.#lead(replica, log, machine)
      } catch (error) {
        if (!(error instanceof Abandoned)) {
          this.breach ??= error instanceof Breach ? error : new Breach(`n${replica}: ${(error as Error).stack}`)
          return
        }
      }
      life.over = true
    }
  }

  #context(replica: number, machine: Machine, life: { over: boolean }): LogContext {
    return {
      lane: this.#lane(replica),
      keys: KEYS,
      node: `n${replica}`,
      writer: BigInt(this.r.below(2 ** 31)),
      window: WINDOW,
      inflight: WINDOW,
      position: startPosition(),
      machine,
      sleep: () => this.#later(replica, () => {}),
      onTrouble: () => {},
      storage: storeWith(this.without ? { embedded: true } : { linearizableReads: true }),
      ...(!this.without && {
        onLoss: ({ message }: Error) => void (this.breach ??= new Breach(`a false alarm: ${message}`))
      }),
      abandoned: () => life.over || this.closed,
      ...(this.without && { without: this.without })
    }
  }

  async #follow(replica: number, log: LogContext, machine: Machine): Promise<boolean> {
    for (;;) {
      if (log.abandoned()) throw new Abandoned()
      const more = await readOn(log)
      this.check(`n${replica} following`, machine.history)
      // The notice of a transfer may come late or twice: only the log counts.
      const { passed } = this.#lives[replica]!
      if (passed > 0 && log.position.index === passed && machine.leader === log.writer) {
        this.takenOver++
        return true
      }
      if (!more && this.r.next() < 0.3 * this.#unrest) return claim(log)
    }
  }

  async #lead(replica: number, log: LogContext, machine: Machine): Promise<void> {
    let deposed = false
    const appender = new Appender(log, () => (deposed = true))
    const snapshots: Snapshots = { all: [], isBusy: false, base: null }
    while (!deposed && !log.abandoned()) {
      const silent = appender.inflight === 0 || !keeps(log, 'last-word')
      if (silent && this.r.next() < 0.1 * this.#unrest) {
        const target = (replica + 1 + this.r.below(2)) % 3
        const { writer } = this.#lives[target]!
        if (await appendTransfer(log, { node: `n${target}`, writer })) {
          this.handOvers++
          const life = this.#lives[target]!
          void this.#later(target, () => void (life.passed = log.position.index))
        }
        if (keeps(log, 'last-word')) break
      }
      if (appender.full) {
        await this.#later(replica, () => {})
        continue
      }
      const value = ++this.lastValue
      const barrier = this.r.next() < 0.2
      const payload = Buffer.from(JSON.stringify({ value, after: machine.history.at(-1) ?? 0 }))
      machine.history = [...machine.history, value]
      const { history } = machine
      const index = appender.next
      const confirmed = appender.append(barrier ? RecordKind.Barrier : RecordKind.Data, payload)
      const acknowledged = confirmed.then(() => {
        if (!deposed) this.check(`n${replica} acknowledging`, history)
      })
      acknowledged.catch(() => {})
      if (barrier && !snapshots.isBusy) snapshots.all.push(this.#snapshot(log, index, history, confirmed, snapshots))
      if (this.r.next() < 0.5) await this.#later(replica, () => {})
    }
    await Promise.all(snapshots.all)
  }

  async #snapshot(
    log: LogContext,
    index: number,
    history: readonly number[],
    confirmed: Promise<void>,
    snapshots: Snapshots
  ): Promise<void> {
    const { term } = log.position
    snapshots.isBusy = true
    try {
      await confirmed
      await findLeads(log)
      const text = JSON.stringify(history)
      const base = this.r.next() < 0.7 ? snapshots.base : null
      const manifest = await saveSnapshot(log, index, term, sourceOf(text, base, text.length))
      snapshots.base = base ?? (manifest && { manifest, text })
      if (manifest && base) this.deltas++
      if (manifest) await trim(log)
      if (this.r.next() < 0.1) await searchLeftovers(log)
      snapshots.isBusy = false
    } catch (error) {
      if (!(error instanceof Abandoned)) throw error
    }
  }
}

class Machine {
  history: readonly number[] = []
  /** The process that the newest lead record names. */
  leader = -1n

  apply(record: { kind: number; writer: bigint; payload: Buffer }): void {
    if (record.kind === RecordKind.Lead) {
      this.leader = record.writer
      return
    }
    const { value, after } = JSON.parse(record.payload.toString()) as { value: number; after: number }
    if (after !== (this.history.at(-1) ?? 0))
      throw new Breach(`${value} was decided after ${after}, not after ${this.history}`)
    this.history = [...this.history, value]
  }

  load(): SnapshotLoader {
    return whole((chunks) => {
      this.history = JSON.parse(Buffer.concat(chunks).toString()) as number[]
    })
  }
}

/** Lets all promises continue that can. */
function settle(): Promise<void> {
  return new Promise((resolve) => setImmediate(resolve))
}
