// Hands the application's connections to the handlers of phase one, so that services that call each other cannot
// deadlock their pools.
//
// A handler with `nested: 'join'` may keep its connection while it calls a service, whose own handler needs one too. If
// such callers held all slots of two services, each would wait for the other. So callers leave a slot to each greater
// depth of calls. The deepest request then always gets one, and all others wait only for deeper ones.
import { type Clock, every } from '../../../../tc-core/base/runtime.ts'
import { SeataError } from '../../common/errors.ts'
import type { Connection, Database } from '../../databases/database.ts'
import { MAX_DEPTH } from '../../transactions/writers.ts'

/** The rest of the pool stays free for other code, and for the queries that handlers send to the pool themselves. */
const SHARE = 0.8
/** A joined request that may be a part of a deadlock is refused if no handler has ended for this long (ms). */
export const STALL_MS = 3_000

export interface Applicant {
  readonly xid: string
  /** See `Writers.depth`. */
  readonly depth: number
  /** A service without our client is among the callers. It has passed no depth on, so the true one may be greater. */
  readonly mayBeDeeper: boolean
  readonly mayCall: boolean
  /** See `PhaseOneRequest.hasCalled`. */
  hasCalled(): boolean
  /** Another action's handler calls this one. It takes no slot, because it could wait for that of its own caller. */
  readonly isNested: boolean
}

type AppPool = Pick<Database, 'size' | 'name' | 'isExhausted' | 'withConnection'>

/**
 * Applicants wait in numbered lines. One that may call a service waits in the line of its depth, and all others wait in
 * this last line.
 */
const NO_CALLS = MAX_DEPTH + 1
const lineOf = ({ mayCall, depth }: Applicant): number => (mayCall ? depth : NO_CALLS)

export class PhaseOnePool {
  readonly #app: AppPool
  readonly #clock: Pick<Clock, 'timer'>
  readonly #slots: number
  /** For each line, how many slots it holds, and who waits. */
  readonly #lines = Array.from({ length: NO_CALLS + 1 }, () => ({
    held: 0,
    waiting: new Set<{ readonly arrival: number; start(): void }>()
  }))
  #arrivals = 0
  #ended = 0
  /** The handlers with `mayCall` that hold a connection, nested ones too. */
  readonly #callers = new Set<Applicant>()

  constructor(app: AppPool, clock: Pick<Clock, 'timer'>) {
    this.#app = app
    this.#clock = clock
    this.#slots = Math.max(1, Math.floor(app.size * SHARE))
  }

  get isFull(): boolean {
    return !this.#admits(NO_CALLS)
  }

  /** Rejects with SEATA_POOL_FULL if the applicant may be waiting for its own callers. */
  withConnection<T>(applicant: Applicant, use: (connection: Connection) => Promise<T>): Promise<T> {
    return new Promise((resolve, reject) => {
      let isRefused = false
      const stopWatching = this.#watch(applicant, (error) => {
        isRefused = true
        reject(error)
      })
      const hold = async (connection: Connection) => {
        stopWatching?.()
        if (isRefused) return undefined as never
        if (applicant.mayCall) this.#callers.add(applicant)
        try {
          return await use(connection)
        } finally {
          this.#callers.delete(applicant)
          this.#ended++
        }
      }
      const connect = () => this.#app.withConnection(hold).finally(stopWatching)
      const result = applicant.isNested ? connect() : this.#inSlot(lineOf(applicant), connect)
      result.then(resolve, reject)
    })
  }

  /**
   * Refuses a joined request that seems to be deadlocked. The slots that are left to greater depths do not prevent that
   * in a small pool, beyond MAX_DEPTH, beside nested handlers, or if the depth is not known. So each joined request
   * that has to wait is watched. Returns a function that ends the watch.
   */
  #watch(applicant: Applicant, refuse: (error: Error) => void): (() => void) | undefined {
    const { xid, depth, mayBeDeeper, isNested } = applicant
    const lacksSlot = () => !isNested && !this.#admits(lineOf(applicant))
    if (depth === 0 || !(lacksSlot() || this.#app.isExhausted)) return undefined
    let ended = this.#ended
    const stop = every(this.#clock, STALL_MS, () => {
      const hasStalled = ended === this.#ended
      ended = this.#ended
      const isBlocked = this.#callers.size >= this.#slots || (mayBeDeeper && !this.isFull && lacksSlot())
      // Handlers that have called nobody cannot be waiting for this request, however slow they are.
      if (!hasStalled || !isBlocked || !this.#callers.values().some((one) => one.hasCalled())) return
      stop()
      const text = `no connection became free within ${STALL_MS} ms in ${this.#app.name()}, which actions with nested: 'join' hold while they call services. These may be waiting for this request: enlarge the pool, or make the calls outside the actions`
      refuse(new SeataError('SEATA_POOL_FULL', text, { xid }))
    })
    return stop
  }

  /**
   * Whether an applicant of this line may take a slot now. The lines up to each depth share a limit, which grows by one
   * slot from each depth to the next. So shallower requests can never take the last slot of a deeper one.
   */
  #admits(line: number): boolean {
    const forLaunchers = Math.max(Math.ceil(this.#slots / 2), this.#slots - MAX_DEPTH)
    let held = 0
    return this.#lines.every((one, depth) => {
      held += one.held
      return depth < line || held < Math.min(this.#slots, forLaunchers + depth)
    })
  }

  async #inSlot<T>(line: number, job: () => Promise<T>): Promise<T> {
    const own = this.#lines[line]!
    if (this.#admits(line)) own.held++
    else await new Promise<void>((start) => own.waiting.add({ arrival: this.#arrivals++, start }))
    try {
      return await job()
    } finally {
      own.held--
      this.#startWaiting()
    }
  }

  /** Gives free slots to those who have waited longest, among the lines that may take one. */
  #startWaiting(): void {
    for (;;) {
      const heads = this.#lines.flatMap((line, index) => {
        const [first] = line.waiting
        return first && this.#admits(index) ? { line, first } : []
      })
      const [next] = heads.sort((a, b) => a.first.arrival - b.first.arrival)
      if (!next) return
      next.line.waiting.delete(next.first)
      next.line.held++
      next.first.start()
    }
  }
}
