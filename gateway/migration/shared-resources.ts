// Learns which transaction groups lock rows of the same resources. These groups must be served by the same upstream,
// because no other knows their locks.

import { Reader } from '../../tc-core/base/bytes.ts'
import { RecentMap } from '../../tc-core/base/collections.ts'
import { readFields, schema } from '../../tc-core/base/schema.ts'
import type { LinkRequest } from '../../tc-core/link/contract.ts'
import { BranchType } from '../../tc-core/wire/messages/codes.ts'
import { BranchRegister, isBadBody } from '../../tc-core/wire/messages/index.ts'
import { shownResource } from '../../tc-core/wire/shown-resource.ts'

/** Transactions whose group is remembered until their branches come. */
const REMEMBERED = 20_000
/** Groups, and pairs of a group and a resource. More are not learned. */
const MAX_USES = 100_000
/** Maximum number of foreign uses that wait to be sent to the other gateways. */
const MAX_FOREIGN = 5_000

const { applicationData: _, ...fields } = BranchRegister.fields
const UP_TO_LOCK_KEY = schema(BranchRegister.code, BranchRegister.name, fields)

/**
 * A transaction of this group has locked rows of this resource. The resource's name has no password, because it appears
 * in logs and plans.
 */
export type Use = readonly [group: string, resource: string]
/** A transaction that has locked rows of this resource. Only the gateway where it began knows its group. */
export type ForeignUse = readonly [xid: string, resource: string]
/** What a gateway has newly learned. It sends that to all others, so that it is not lost when the gateway ends. */
export interface News {
  readonly uses: readonly Use[]
  readonly foreign: readonly ForeignUse[]
}

export class SharedResources {
  /** The groups whose transactions began here. */
  readonly seen = new Set<string>()
  readonly #groupOf = new RecentMap<string, string>(REMEMBERED)
  readonly #groups = new Map<string, Set<string>>()
  #size = 0
  #news: Use[] = []
  #foreign: ForeignUse[] = []
  /** Called for each new use, with all groups that lock rows of its resource. */
  readonly #learned: (use: Use, groups: ReadonlySet<string>) => void

  constructor(learned: (use: Use, groups: ReadonlySet<string>) => void) {
    this.#learned = learned
  }

  began(xid: string, group: string): void {
    if (this.seen.size < MAX_USES) this.seen.add(group)
    this.#groupOf.set(xid, group)
  }

  /** A branch is being registered. What cannot be read is left to the upstream, which refuses it. */
  registers({ bytes, start, end, dialect }: LinkRequest): void {
    try {
      const branch = readFields(UP_TO_LOCK_KEY, new Reader(bytes, start + 2, end), dialect)
      if (branch.branchType !== BranchType.AT || branch.lockKey === '') return
      const use = [branch.xid, shownResource(branch.resourceId)] as const
      if (!this.#locks(use) && this.#foreign.length < MAX_FOREIGN) this.#foreign.push(use)
    } catch (error) {
      if (!isBadBody(error)) throw error
    }
  }

  /** Returns false if the transaction did not begin here, as far as is remembered. */
  #locks([xid, resource]: ForeignUse): boolean {
    const group = this.#groupOf.get(xid)
    if (group === undefined) return false
    const use = [group, resource] as const
    if (this.#add(use)) this.#news.push(use)
    return true
  }

  /** Returns false if the use was known. */
  #add([group, resource]: Use): boolean {
    let groups = this.#groups.get(resource)
    if (groups?.has(group) || this.#size === MAX_USES) return false
    if (!groups) this.#groups.set(resource, (groups = new Set()))
    groups.add(group)
    this.#size++
    this.#learned([group, resource], groups)
    return true
  }

  /** Another gateway tells what it knows. */
  hear({ uses, foreign }: News): void {
    for (const use of uses) this.#add(use)
    for (const lock of foreign) this.#locks(lock)
  }

  /** Removes and returns what the other gateways have to be told; null if there is nothing. */
  takeNews(): News | null {
    const news = { uses: this.#news, foreign: this.#foreign }
    this.#news = []
    this.#foreign = []
    return news.uses.length + news.foreign.length > 0 ? news : null
  }

  get uses(): Use[] {
    return [...this.#groups].flatMap(([resource, groups]) => [...groups].map((group) => [group, resource] as const))
  }
}

/** Why a group belongs to a unit: the resource that it shares with another group of the unit. */
export interface Member {
  readonly group: string
  /** Null for the groups that were asked for. */
  readonly because: { readonly resource: string; readonly group: string } | null
}

/** All groups that must be served together with the given ones. */
export function unitOf(groups: readonly string[], uses: readonly Use[]): Member[] {
  const resourcesOf = Map.groupBy(uses, ([group]) => group)
  const usersOf = Map.groupBy(uses, ([, resource]) => resource)
  const unit = new Map<string, Member>(groups.map((group) => [group, { group, because: null }]))
  // The map grows while it is read.
  for (const group of unit.keys()) {
    for (const [, resource] of resourcesOf.get(group) ?? []) {
      for (const [other] of usersOf.get(resource) ?? [])
        if (!unit.has(other)) unit.set(other, { group: other, because: { resource, group } })
      // All of its users are in the unit now.
      usersOf.delete(resource)
    }
  }
  return [...unit.values()]
}
