// Where new transactions of each group begin, as far as this gateway knows. While a group moves, its begins are held
// back. A gateway that does not know the newest record sends no begins of a moving group anywhere.
import type { Logger } from '../../tc-core/base/logger.ts'
import { every, type Runtime } from '../../tc-core/base/runtime.ts'
import type { LinkRequest } from '../../tc-core/link/contract.ts'
import {
  type GroupAnswer,
  type GroupChange,
  type GroupRecord,
  type GroupState,
  type MovingGateway,
  NODES
} from '../../tc-core/link/group-state.ts'
import { HeldBegins } from './held-begins.ts'

/** Pause before the record is asked again (ms). */
const RETRY_MS = 250
/**
 * The attempt whose failure is logged. Earlier ones are not, because a gateway that has just started reaches no node
 * yet.
 */
const LOGGED_ATTEMPT = 10
/** How often the record is read in any case (ms). */
const READ_MS = 5_000
/** How long `adopt` waits for the begins of moving groups to be answered, and how often it checks (ms). */
const ADOPT_TIMEOUT_MS = 1_000
const POLL_MS = 2

export interface GroupAssignmentsOptions {
  /** Null if there are no nodes of ours: then groups stay where the configuration puts them. */
  readonly record: GroupRecord | null
  readonly runtime: Runtime
  readonly logger: Logger
  /** The upstream of a group that was never moved. */
  configured(group: string): string
}

export class GroupAssignments {
  readonly #options: GroupAssignmentsOptions
  readonly #held: HeldBegins
  /** Begins without an answer, by group. */
  readonly #inFlight = new Map<string, number>()
  /** The state of the record; null until it is known. */
  #state: GroupState | null = null
  /** The upstream of each group that was moved. */
  #moved = new Map<string, string>()
  /** The upstreams that groups were moved to. */
  #destinations = new Set<string>()
  #self: MovingGateway | null = null
  /** Why it is not known where groups belong, and so begins wait; empty if it is known. */
  trouble = ''
  #stopReading: () => void = () => {}
  #stopCancelTimer: () => void = () => {}
  #isClosed = false
  /** The last periodic read has failed. */
  #isStale = false

  constructor(options: GroupAssignmentsOptions) {
    this.#options = options
    this.#held = new HeldBegins(options.runtime)
  }

  /**
   * Takes part in moves from now on. Begins wait until the record is known. To be called again when the gateway has
   * another address.
   */
  async join(gateway: MovingGateway): Promise<void> {
    const { record, runtime } = this.#options
    if (!record) return
    const isFirst = this.#self === null
    this.#self = gateway
    await this.#changeUntilKnown({ kind: 'gateway-started', gateway })
    if (isFirst && !this.#isClosed) this.#stopReading = every(runtime, READ_MS, () => this.#read())
  }

  /**
   * Reads the record, because an update may have been missed. It also registers this gateway again, in case a move has
   * removed it as dead.
   */
  async #read(): Promise<void> {
    this.#isStale = await this.#change({ kind: 'gateway-started', gateway: this.#self! }).then(
      () => false,
      () => true
    )
  }

  /** Repeats a change until it is known whether it was made, or the gateway is closed. */
  async #changeUntilKnown(change: GroupChange): Promise<void> {
    for (let attempt = 1; !this.#isClosed; attempt++) {
      try {
        return await this.#change(change)
      } catch (error) {
        const { logger, runtime } = this.#options
        if (!this.#state) this.trouble = `it is not known where transaction groups belong: ${(error as Error).message}`
        if (attempt === LOGGED_ATTEMPT)
          logger.warn({ err: error }, 'it is not known where transaction groups belong: their begins wait')
        await runtime.sleep(RETRY_MS)
      }
    }
  }

  /** Rejects if it is not known whether the change was made. */
  async #change(change: GroupChange): Promise<void> {
    const answer: GroupAnswer = await this.#options.record!.change(change)
    if ('refused' in answer) return
    // Some stores return old values for a while.
    if (answer.state.number < (this.#state?.number ?? 0)) throw new Error('the store returned an old value')
    this.#setState(answer.state)
  }

  /** Null: begins of this group have to wait. */
  upstreamOf(group: string): string | null {
    const { record, configured } = this.#options
    if (!record) return configured(group)
    if (!this.#state || this.#state.move?.groups.includes(group)) return null
    const moved = this.#moved.get(group)
    if (moved !== undefined) return moved
    const upstream = configured(group)
    if (upstream === NODES) return NODES
    return this.#moved.get(upstream) ?? (this.#state.move?.groups.includes(upstream) ? null : upstream)
  }

  /** Whether all groups have left these Java servers, and none is on its way back. */
  isRetired(upstream: string): boolean {
    return this.#moved.has(upstream) && this.#state!.move?.to !== upstream && !this.#destinations.has(upstream)
  }

  hold(begin: LinkRequest): void {
    this.#held.add(begin)
  }

  began(group: string): void {
    this.#inFlight.set(group, (this.#inFlight.get(group) ?? 0) + 1)
  }

  answered(group: string): void {
    const others = this.#inFlight.get(group)! - 1
    if (others > 0) this.#inFlight.set(group, others)
    else this.#inFlight.delete(group)
  }

  /**
   * Adopts the state of the record, unless a newer one is known. If groups are being moved, it resolves with true when
   * none of their begins is under way any more, and with false if that takes longer.
   */
  async adopt(state: GroupState): Promise<boolean> {
    this.#setState(state)
    const { runtime } = this.#options
    const until = runtime.steady() + ADOPT_TIMEOUT_MS
    while ([...this.#inFlight.keys()].some((group) => this.upstreamOf(group) === null)) {
      if (runtime.steady() >= until) return false
      await runtime.sleep(POLL_MS)
    }
    return true
  }

  #setState(state: GroupState): void {
    if (this.#isClosed || (this.#state && state.number <= this.#state.number)) return
    this.trouble = ''
    const before = this.#state?.move?.id
    this.#state = state
    this.#moved = new Map(state.places)
    this.#destinations = new Set(this.#moved.values())
    const { move } = state
    if (move?.id !== before) {
      this.#stopCancelTimer()
      const cancel = () => void this.#changeUntilKnown({ kind: 'move-cancelled', id: move!.id })
      this.#stopCancelTimer = move ? this.#options.runtime.timer(move.patience, cancel) : () => {}
    }
    // Begins whose group is still moving are held again.
    this.#held.release()
  }

  get state(): GroupState | null {
    return this.#state
  }

  /** The gateways that have Java servers as an upstream; null while they are not known. */
  get gateways(): readonly MovingGateway[] | null {
    return this.#isStale ? null : (this.#state?.gateways ?? null)
  }

  /** Begins that wait. */
  get held(): number {
    return this.#held.size
  }

  close(): void {
    this.#isClosed = true
    this.#stopReading()
    this.#stopCancelTimer()
    this.#held.close()
  }
}
