// The branches that other services add to a transaction. Only the coordinator knows whether a failed call has left any.
import { ONLY_BRANCHES } from '../../../tc-core/wire/own-client.ts'

/**
 * Whether a call has left a branch. `found`: it has. `unclear`: a branch exists, but may be empty or belong to another
 * call. `untold`: the coordinator has given no answer.
 */
export type Finding = 'none' | 'found' | 'unclear' | 'untold'

interface Coordinator {
  findForeignBranch(xid: string, list: string): Promise<Finding>
}

/** The most branch ids that a request lists. Further branches of our own count as foreign. */
export const MAX_LISTED = 1_000

export class ForeignBranches {
  /** How often the XID was passed on. */
  calls = 0
  /**
   * The commit must fail if a foreign branch exists, however late it is registered. Only a launcher can ask for that.
   */
  areForbidden = false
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
    return ONLY_BRANCHES + this.#late.concat(this.#own).slice(0, MAX_LISTED).join()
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

  /** Asks the coordinator whether the transaction has a foreign branch. Never rejects. */
  async find(): Promise<Finding> {
    const { xid, isLauncher } = this.#owner
    const listed = Math.min(this.#own.length, MAX_LISTED - this.#late.length)
    const unlisted = [...this.#inBackground]
    const finding = await this.#coordinator.findForeignBranch(xid, this.#list)
    // The XA branches that the coordinator has found may be our own, whose ids we did not know yet.
    if (finding === 'unclear' && unlisted.length > 0) {
      await Promise.allSettled(unlisted)
      return (await this.find()) === 'none' ? 'none' : 'unclear'
    }
    if (finding !== 'found') return finding
    return isLauncher && this.calls === 1 && listed === this.#own.length + this.#registering ? 'found' : 'unclear'
  }
}
