// The roll call of a store repair. After a loss, no process knows what the store had confirmed to the others. Even a
// follower may have taken over, unseen, on the far side of a split network. So every process that may have written must
// answer that the store has all it knows.
//
// The call and the answers are kept in the store itself. So they also bind processes that start later, and a second
// failover loses an answer before it loses the values for which that answer vouches.
import type { Clock } from '../../base/runtime.ts'
import { type Answer, absentFrom, type Call, readAnswers, withXids } from '../../cluster/metadata/stored-call.ts'
import { isTransient } from '../../cluster/metadata/transient.ts'
import { MAX_REPAIRED_XIDS, type Repaired } from '../../cluster/stores/store-health.ts'
import type { Keys } from '../../replication/keys.ts'
import type { Lane } from '../../storage/common/port.ts'

/** How long a repair is reported (ms). */
export const REPORTED_MS = 3_600_000

export interface RollCallOptions {
  /** This lane reads from the primary. */
  readonly lane: Lane
  readonly keys: Keys
  readonly node: string
  readonly writer: bigint
  readonly clock: Clock
}

/** The part of one process in the roll calls. */
export class RollCall {
  /** Who has to answer, as far as this process knows. Empty unless a call is open. */
  readonly names = new Set<string>()
  /** The transactions of the records that this process has found missing. */
  readonly xids = new Set<string>()
  readonly #options: RollCallOptions
  #round = 0
  /** The last repair that has ended. `seenAt` is on the steady clock. */
  #last: { readonly report: Repaired; readonly seenAt: number; readonly tookPart: boolean } | null = null
  // Times on the steady clock (ms).
  #startedAt = Number.POSITIVE_INFINITY
  /** The start of the last read that showed no open call. */
  #calmAt = Number.NEGATIVE_INFINITY
  /** The store still had the lost values at this time, so the failover came later. */
  #wholeAt = Number.NEGATIVE_INFINITY

  constructor(options: RollCallOptions) {
    this.#options = options
  }

  get isOpen(): boolean {
    return this.names.size > 0
  }

  /** Notes that the process has read its logs. */
  started(): void {
    this.#startedAt = this.#options.clock.steady()
  }

  /** Notes that a read that began at `at` has shown no open call. */
  calm(at: number): void {
    if (!this.isOpen) this.#calmAt = at
  }

  /**
   * A process that was restarted under the same name after the failover must not answer, because it does not know what
   * its predecessor wrote.
   */
  get mayAnswer(): boolean {
    return isTransient(this.#options.node) || this.#startedAt <= this.#wholeAt
  }

  /** @param wholeAt when this process got the newest of the values that are missing */
  noteLoss(names: Iterable<string>, wholeAt: number): void {
    for (const name of names) this.names.add(name)
    this.#wholeAt = Math.max(this.#wholeAt, wholeAt)
  }

  /** Demands a new call, because the answers to any call that is known so far may be older than the present loss. */
  outdate(stored: Call | null): void {
    this.#round = Math.max(this.#round, stored?.round ?? 0) + 1
  }

  withdraw(): Promise<void> {
    const { keys, node } = this.#options
    return this.#write(keys.answer(node), null)
  }

  /** Resolves with the call that counts, after writing a new one if necessary; with null if none is open any more. */
  async join(stored: Call | null, isWhole: boolean): Promise<Call | null> {
    const { keys, writer, clock } = this.#options
    if (stored && !stored.isOver) this.noteLoss(stored.names, this.#calmAt - stored.age)
    const names = [...this.names]
    const counts = stored && stored.round >= this.#round && names.every((name) => stored.names.includes(name))
    this.#round = Math.max(this.#round, stored?.round ?? 0)
    if (!this.isOpen || (counts && stored.isOver && isWhole)) return this.#close()
    if (counts && !stored.isOver) return stored
    const age = Math.min(clock.steady() - this.#wholeAt, Number.MAX_SAFE_INTEGER)
    const call = { id: `${writer}:${++this.#round}`, round: this.#round, names, age, at: clock.now() }
    await this.#write(keys.rollCall, call)
    return call
  }

  #close(): null {
    this.names.clear()
    this.xids.clear()
    return null
  }

  /**
   * Answers the call, or ends it if all have answered. Call this only when the store has all that this process knows.
   * Resolves with the processes whose answers were missing.
   */
  async answer(call: Call): Promise<string[]> {
    const { keys, node } = this.#options
    const answers = await readAnswers(this.#options, call)
    const absent = this.absent(call, answers)
    if (absent.length === 0) await this.#end(call, answers)
    else if (absent.includes(node) && this.mayAnswer)
      await this.#write(keys.answer(node), { id: call.id, xids: [...this.xids].slice(0, MAX_REPAIRED_XIDS) })
    return absent
  }

  absent(call: Call, answers: readonly (Answer | null)[]): string[] {
    return absentFrom(call, answers)
  }

  /** The other processes whose answers are missing. */
  async awaited(call: Call): Promise<string[]> {
    return this.absent(call, await readAnswers(this.#options, call)).filter((name) => name !== this.#options.node)
  }

  async #end(call: Call, answers: readonly (Answer | null)[]): Promise<void> {
    await this.#writeReport(call, answers)
    await this.#write(this.#options.keys.rollCall, { ...call, isOver: true })
  }

  /** The last repair, while operators are told of it. Its time may come from a wrong clock. */
  get report(): Repaired | null {
    if (!this.#last) return null
    const { clock } = this.#options
    const { report, seenAt, tookPart } = this.#last
    const age = Math.max(clock.steady() - seenAt, tookPart ? 0 : clock.now() - report.at)
    return age < REPORTED_MS ? report : null
  }

  /** Notes the report of a call that is over. */
  async noteEnd(call: Call): Promise<void> {
    const report = await this.reportOf(call)
    this.#last = report && { report, seenAt: this.#options.clock.steady(), tookPart: this.isOpen }
  }

  /**
   * The report of a call that is over. It is written again if necessary, because a second failover may have lost it
   * just before the end was written.
   */
  async reportOf(call: Call): Promise<Repaired | null> {
    const stored = await this.storedReport()
    if (!this.isOpen || (stored?.at === call.at && this.#hasOwnXids(stored))) return stored
    return this.#writeReport(call, [{ id: call.id, xids: [...this.xids] }, ...(await readAnswers(this.#options, call))])
  }

  /** Whether the report has this process's XIDs. If the answers were lost too, its author has listed only its own. */
  #hasOwnXids({ xids }: Repaired): boolean {
    return xids.length >= MAX_REPAIRED_XIDS || [...this.xids].every((xid) => xids.includes(xid))
  }

  async storedReport(): Promise<Repaired | null> {
    const { lane, keys } = this.#options
    return withXids<Repaired>(await lane.get(keys.repaired))
  }

  async #writeReport({ at }: Call, answers: readonly (Answer | null)[]): Promise<Repaired> {
    const last = await this.storedReport()
    const lists = [...answers, last && at - last.at < REPORTED_MS ? last : null]
    const xids = [...new Set(lists.flatMap((one) => one?.xids ?? []))].slice(0, MAX_REPAIRED_XIDS)
    await this.#write(this.#options.keys.repaired, { at, xids })
    return { at, xids }
  }

  #write(key: string, value: Call | Answer | Repaired | null): Promise<void> {
    return this.#options.lane.set(key, Buffer.from(JSON.stringify(value)))
  }
}
