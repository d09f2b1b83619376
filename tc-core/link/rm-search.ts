// Finds the RM connection that serves a branch. A gateway searches its own connections, a node those of all gateways.
import { anyClientOf, formatClientId, parseClientId } from '../wire/client-id.ts'
import { type ResourceList, splitResourceIds } from '../wire/resource-list.ts'
import type { BranchCall } from './contract.ts'

export interface Rm {
  readonly clientId: string
  /** For a node: its link to the gateway that has the connection. */
  readonly gateway?: unknown
  /** Changed only by RmSearch. */
  readonly resources: ResourceList
  /** The connection can take a call now. */
  readonly usable: boolean
}

/** A resource id that stands for all resources which an application had at one IP address. `find` tries it last. */
export function earlierResourcesOf(clientId: string): string {
  const { applicationId, ip } = parseClientId(clientId)
  return `${applicationId.replaceAll(',', ' ')}@${ip}#*`
}

export class RmSearch<T extends Rm> {
  /**
   * After a client has reconnected, several connections have the same client id. The last one at each gateway counts:
   * at two gateways, a loopback address may mean two clients.
   */
  readonly #byClientId = new Map<string, T[]>()
  readonly #byResource = new Map<string, Ring<T>>()
  /** Keys: the application alone, and the application with its IP address. */
  readonly #groups = new Map<string, Ring<T>>()
  /** Approximate memory use of all resource ids. */
  bytes = 0

  /** Adds resources to a connection, see splitResourceIds. The connection becomes the current one of its client id. */
  add(rm: T, parts: readonly string[]): void {
    const before = this.#addClient(rm) ? 0 : rm.resources.bytes
    rm.resources.add(parts)
    this.bytes += rm.resources.bytes - before
    for (const part of parts) addToRing(this.#byResource, part, rm)
  }

  /** Returns true if the connection is new. */
  #addClient(rm: T): boolean {
    const same = this.#byClientId.get(rm.clientId) ?? []
    if (same.at(-1) !== rm) this.#byClientId.set(rm.clientId, [...same.filter((other) => other !== rm), rm])
    if (same.includes(rm)) return false
    for (const group of groupsOf(rm.clientId)) addToRing(this.#groups, group, rm)
    return true
  }

  drop(rm: T, parts: readonly string[]): void {
    const before = rm.resources.bytes
    for (const part of rm.resources.drop(parts)) deleteFromRing(this.#byResource, part, rm)
    this.bytes += rm.resources.bytes - before
  }

  remove(rm: T): void {
    if (!this.#removeClient(rm, rm.clientId)) return
    this.bytes -= rm.resources.bytes
    for (const part of rm.resources.lists().flat()) deleteFromRing(this.#byResource, part, rm)
  }

  /** Returns false if the connection was not there. */
  #removeClient(rm: T, clientId: string): boolean {
    const same = this.#byClientId.get(clientId)
    if (!same?.includes(rm)) return false
    for (const group of groupsOf(clientId)) deleteFromRing(this.#groups, group, rm)
    const others = same.filter((other) => other !== rm)
    if (others.length > 0) this.#byClientId.set(clientId, others)
    else this.#byClientId.delete(clientId)
    return true
  }

  /** To be called when the client id of a connection has changed; `before` is the old one. */
  clientIdChanged(rm: T, before: string): void {
    if (this.#removeClient(rm, before)) this.#addClient(rm)
  }

  /** All resource id parts with the connections that serve them. */
  *resources(): Generator<[string, Iterable<T>]> {
    for (const [part, ring] of this.#byResource) yield [part, ring.items]
  }

  applicationsOffering(resourceId: string): string[] {
    const rms = this.#serving(resourceId)?.items.filter((rm) => rm.resources.has(resourceId)) ?? []
    return [...new Set(rms.map(({ clientId }) => parseClientId(clientId).applicationId))]
  }

  /** For an id with commas, these are the connections that have its last part. */
  #serving(resourceId: string): Ring<T> | undefined {
    return this.#byResource.get(resourceId) ?? this.#byResource.get(splitResourceIds(resourceId).at(-1) ?? '')
  }

  /**
   * Searches in the same order as Seata's Java server: the connection that registered the branch; the same application
   * at the same IP address; the same application anywhere; and if `anyApplication` is set, any connection that serves
   * the resource. Equal candidates are used in turn.
   */
  find(
    { clientId, resourceId, anyApplication }: Pick<BranchCall, 'clientId' | 'resourceId' | 'anyApplication'>,
    fits?: (rm: T) => boolean
  ): T | undefined {
    return (
      this.#find(clientId, resourceId, anyApplication, fits) ??
      this.#find(clientId, earlierResourcesOf(clientId), false, fits)
    )
  }

  #find(clientId: string, resourceId: string, anyApplication: boolean, fits?: (rm: T) => boolean): T | undefined {
    const isCurrent = (rm: T) => this.#byClientId.get(rm.clientId)!.findLast((one) => one.gateway === rm.gateway) === rm
    const serves = (rm: T) => rm.usable && rm.resources.has(resourceId) && isCurrent(rm) && (!fits || fits(rm))
    const exact = this.#byClientId.get(clientId)?.findLast(serves)
    if (exact) return exact
    const serving = this.#serving(resourceId)
    if (!serving) return undefined
    for (const group of groupsOf(clientId)) {
      const found = nextOfBoth(serving, this.#groups.get(group), serves)
      if (found) return found
    }
    return anyApplication ? serving.next(serves) : undefined
  }
}

/** The closest match first. */
function groupsOf(clientId: string): [string, string] {
  const { applicationId, ip } = parseClientId(clientId)
  return [formatClientId(applicationId, ip, 0), anyClientOf(applicationId)]
}

/**
 * Iterates over the smaller set, so that neither a resource with many RMs nor an application with many RMs slows down
 * the search.
 */
function nextOfBoth<T>(a: Ring<T>, b: Ring<T> | undefined, fits: (item: T) => boolean): T | undefined {
  if (!b) return undefined
  const [few, many] = b.items.length < a.items.length ? [b, a] : [a, b]
  return few.next((item) => many.has(item) && fits(item))
}

function addToRing<T>(rings: Map<string, Ring<T>>, key: string, item: T): void {
  let ring = rings.get(key)
  if (!ring) rings.set(key, (ring = new Ring()))
  ring.add(item)
}

function deleteFromRing<T>(rings: Map<string, Ring<T>>, key: string, item: T): void {
  const ring = rings.get(key)
  ring?.delete(item)
  if (ring?.items.length === 0) rings.delete(key)
}

/** A set that returns its items in turn (round robin). */
class Ring<T> {
  readonly items: T[] = []
  readonly #places = new Map<T, number>()
  #turn = 0

  has(item: T): boolean {
    return this.#places.has(item)
  }

  add(item: T): void {
    if (!this.#places.has(item)) this.#places.set(item, this.items.push(item) - 1)
  }

  delete(item: T): void {
    const place = this.#places.get(item)
    if (place === undefined) return
    this.#places.delete(item)
    const last = this.items.pop()!
    if (last === item) return
    this.items[place] = last
    this.#places.set(last, place)
  }

  next(fits: (item: T) => boolean): T | undefined {
    const { length } = this.items
    for (let n = 0; n < length; n++) {
      this.#turn = (this.#turn + 1) % length
      const item = this.items[this.#turn]!
      if (fits(item)) return item
    }
    return undefined
  }
}
