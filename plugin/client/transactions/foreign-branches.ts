// The branches that other services add to a transaction. Only the coordinator knows whether a failed call has left any.
import { ONLY_BRANCHES } from '../../../tc-core/wire/own-client.ts'

/** `found`: the call has left work. `unclear`: a branch exists, but may be empty or another's. `untold`: no answer. */
export type Finding = 'none' | 'found' | 'unclear' | 'untold'

interface Coordinator {
  findForeignBranch(xid: string, list: string): Promise<Finding>
}

/** So many ids fit into a request. Further branches count as foreign. */
export const MAX_LISTED = 1_000

export class ForeignBranches {
  /** How often the XID was passed on. */
  calls = 0
  /** The commit must fail if there is one, however late it comes. Only a launcher can ask for that. */
  areForbidden = false
  /** The method and URL of each call that has changed data and then answered 429. */
  readonly unsafeToRepeat = new Set<string>()
  readonly #owner: { readonly xid: string; readonly isLauncher: boolean }
  readonly #coordinator: Coordinator
  readonly #own: bigint[] = []
  #registering = 0

  constructor(owner: { readonly xid: string; readonly isLauncher: boolean }, coordinator: Coordinator) {
    this.#owner = owner
    this.#coordinator = coordinator
  }

  get canBeForbidden(): boolean {
    return this.#owner.isLauncher
  }

  /** For the commit. */
  get condition(): string {
    return this.areForbidden ? this.#list : ''
  }

  get #list(): string {
    return ONLY_BRANCHES + this.#own.slice(0, MAX_LISTED).join()
  }

  /** The work itself registers this branch. */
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

  /** Never rejects. */
  async find(): Promise<Finding> {
    const { xid, isLauncher } = this.#owner
    const listed = Math.min(this.#own.length, MAX_LISTED)
    const finding = await this.#coordinator.findForeignBranch(xid, this.#list)
    if (finding !== 'found') return finding
    return isLauncher && this.calls === 1 && listed === this.#own.length + this.#registering ? 'found' : 'unclear'
  }
}
