// The branches that other services add to a transaction. Only the coordinator knows whether a failed call has left any.
//
// A service of ours names its branches in its answer, with those that its own calls have named. If a call has failed and
// its caller goes on, any branch that nobody has named may be the work of that call, and must not commit.
import { ONLY_BRANCHES } from '../../../tc-core/wire/own-client.ts'

/**
 * Whether a call has left a branch. `found`: it has. `unclear`: a branch exists, but may be empty or belong to another
 * call. `untold`: the coordinator has given no answer.
 */
export type Finding = 'none' | 'found' | 'unclear' | 'untold'

interface Coordinator {
  findForeignBranch(xid: string, list: string): Promise<Finding>
  pause(ms: number): Promise<void>
}

/** The pauses of `findLasting` add up to 1.3 s. */
const FIRST_PAUSE_MS = 10
const LAST_PAUSE_MS = 640
/** The most branch ids that a request lists. Further branches of our own count as foreign. */
export const MAX_LISTED = 1_000

/** The most branch ids in an answer, which keeps the header below 1.3 KB. Further branches count as foreign. */
export const MAX_NAMED = 64
/** In an answer, before the ids: a call has failed, so no branch may commit that nobody has named. */
const ONLY = 'only'

/** What a called service has said about its branches. */
export interface Naming {
  readonly ids: readonly string[]
  readonly forbidsOthers: boolean
}

export function parseNaming(header: unknown): Naming {
  const words = String(header ?? '').split(',', MAX_NAMED + 1)
  return { ids: words.filter((word) => /^\d{1,19}$/.test(word)), forbidsOthers: words[0] === ONLY }
}

export class ForeignBranches {
  /** How often the XID was passed on. */
  calls = 0
  /**
   * The commit must fail if a branch exists that is neither ours nor named, however late it is registered. Only a
   * launcher can ask for that.
   */
  areForbidden = false
  /** The caller reads `forAnswer`, and so takes `areForbidden` over from a participant. */
  isReadByCaller = false
  /** The ids that called services have named, in answers that have arrived. */
  readonly named = new Set<string>()
  readonly #owner: { readonly xid: string; readonly isLauncher: boolean }
  readonly #coordinator: Coordinator
  readonly #own: bigint[] = []
  #registering = 0
  /** The ids of our branches that were registered in the background. */
  readonly #late: bigint[] = []
  /** The registrations in the background that have no answer yet. */
  readonly #inBackground = new Set<Promise<unknown>>()

  constructor(owner: { readonly xid: string; readonly isLauncher: boolean }, coordinator: Coordinator) {
    this.#owner = owner
    this.#coordinator = coordinator
  }

  get canBeForbidden(): boolean {
    return this.#owner.isLauncher
  }

  /** The `extraData` for the commit request. */
  get condition(): string {
    return this.areForbidden ? this.#list : ''
  }

  get #list(): string {
    return ONLY_BRANCHES + this.#known.slice(0, MAX_LISTED).join()
  }

  get #known(): (bigint | string)[] {
    return [...this.#late, ...this.#own, ...this.named]
  }

  /** The header for the answer of a participant. */
  get forAnswer(): string {
    if (!this.isReadByCaller) return ''
    return [...(this.areForbidden ? [ONLY] : []), ...this.#known.slice(0, MAX_NAMED)].join()
  }

  /** Awaits the registration of one of our own branches, and notes that it is not foreign. */
  async except(registration: Promise<bigint>): Promise<bigint> {
    this.#registering++
    try {
      const branchId = await registration
      this.#own.push(branchId)
      return branchId
    } finally {
      this.#registering--
    }
  }

  /** Like `except`, for an XA branch whose request goes on meanwhile. */
  exceptInBackground(registration: Promise<bigint>): Promise<bigint> {
    const noted = registration
      .then((branchId) => {
        this.#late.push(branchId)
        return branchId
      })
      .finally(() => this.#inBackground.delete(noted))
    this.#inBackground.add(noted)
    return noted
  }

  /**
   * Like `find`, after a call that its caller has given up. The called service then rolls its XA branch back, and needs
   * a moment to tell the coordinator.
   */
  async findLasting(): Promise<Finding> {
    for (let ms = FIRST_PAUSE_MS; ; ms *= 2) {
      const finding = await this.#ask()
      if (finding !== 'unclear' || ms > LAST_PAUSE_MS) return finding
      await this.#coordinator.pause(ms)
    }
  }

  /** Asks the coordinator whether the transaction has a foreign branch. Never rejects. */
  async find(): Promise<Finding> {
    const listed = Math.min(this.#own.length, MAX_LISTED - this.#late.length)
    const finding = await this.#ask()
    if (finding !== 'found') return finding
    const isCertain = this.#owner.isLauncher && this.calls === 1 && listed === this.#own.length + this.#registering
    return isCertain ? 'found' : 'unclear'
  }

  async #ask(): Promise<Finding> {
    const unlisted = [...this.#inBackground]
    const finding = await this.#coordinator.findForeignBranch(this.#owner.xid, this.#list)
    if (finding !== 'unclear' || unlisted.length === 0) return finding
    // The XA branches that the coordinator has found may be our own, whose ids we did not know yet.
    await Promise.allSettled(unlisted)
    return (await this.#ask()) === 'none' ? 'none' : 'unclear'
  }
}
