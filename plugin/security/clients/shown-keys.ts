// Which access keys clients have shown. Only TMs sign. An RM counts as having the keys of all TMs that are connected
// from the same address for the same application: usually one of them is in its process.
import { createHash, randomUUID } from 'node:crypto'
import type { ClientSession } from '../../../gateway/clients/client-session.ts'
import type { ClientIdentity } from '../../../gateway/clients/registration.ts'
import { type AccessKey, type AccessKeys, readSigned, refuteSignature } from './access-key.ts'

/** A key that a TM has signed with. It stays valid only while the key has the same secret. */
export interface ShownKey {
  readonly name: string
  /** A hash of the secret. */
  readonly mark: string
}

/**
 * A key that a TM has shown, as it is passed to the other workers. Connections are spread over the workers, so the TM's
 * RM is usually at another one.
 */
export interface SharedKey extends ShownKey {
  /** The TM's address and application: see `placeOf`. */
  readonly place: string
}

function markOf({ secret }: AccessKey): string {
  return createHash('sha256').update(secret).digest('base64')
}

/** Whether the key still exists, with the same secret. */
export function isValid(keys: AccessKeys, { name, mark }: ShownKey): boolean {
  const key = keys.get(name)
  return key !== undefined && markOf(key) === mark
}

/** Stands in for a key that does not exist, so that the answer does not reveal which keys exist. */
const NO_KEY: AccessKey = { secret: randomUUID(), anyAddress: false }

/** Returns the key that a TM has signed with, or why it has none. */
export function keyOfTm(
  keys: AccessKeys,
  { extraData, transactionServiceGroup }: ClientIdentity,
  address: string,
  now: number
): ShownKey | string {
  const signed = readSigned(extraData)
  // Java writes the word null.
  if (!signed.ak || signed.ak === 'null') return 'the client has no access key'
  const key = keys.get(signed.ak) ?? NO_KEY
  const why = refuteSignature(key, signed, transactionServiceGroup, address, now)
  return why ?? { name: signed.ak, mark: markOf(key) }
}

export class ShownKeys {
  /** The TMs at this worker with their keys, by address and application. */
  readonly #tms = new Map<string, Map<ClientSession, ShownKey>>()
  readonly #places = new Map<ClientSession, string>()
  /** The cached value of `shared`; null after a change. */
  #shared: readonly SharedKey[] | null = null
  /** The keys shown at other workers, by application and address. */
  #elsewhere = new Map<string, SharedKey[]>()

  /** The keys of the TMs at this worker, each once for an address and application. */
  get shared(): readonly SharedKey[] {
    this.#shared ??= [...this.#tms].flatMap(([place, here]) => [
      ...new Map([...here.values()].map((key) => [key.name, { ...key, place }])).values()
    ])
    return this.#shared
  }

  /** Replaces what is known of the other workers. */
  setElsewhere(keys: readonly SharedKey[]): void {
    this.#elsewhere = Map.groupBy(keys, ({ place }) => place)
  }

  /** Records the key of a TM that has registered. */
  set(tm: ClientSession, applicationId: string, key: ShownKey | null): void {
    this.delete(tm)
    if (key === null) return
    const place = placeOf(applicationId, tm.ip)
    const here = this.#tms.getOrInsert(place, new Map())
    here.set(tm, key)
    this.#places.set(tm, place)
    this.#shared = null
  }

  delete(tm: ClientSession): void {
    const place = this.#places.get(tm)
    if (place === undefined) return
    this.#places.delete(tm)
    this.#shared = null
    const here = this.#tms.get(place)!
    here.delete(tm)
    if (here.size === 0) this.#tms.delete(place)
  }

  /** Forgets keys that have been removed or changed. */
  keepOnly(keys: AccessKeys): void {
    for (const [tm, place] of this.#places) if (!isValid(keys, this.#tms.get(place)!.get(tm)!)) this.delete(tm)
  }

  /**
   * Returns the keys of the TMs with the RM's address and application. Other workers may have read the access file
   * earlier or later, so their keys are checked against `keys`.
   */
  beside(rm: ClientSession, applicationId: string, keys: AccessKeys): ShownKey[] {
    const place = placeOf(applicationId, rm.ip)
    const elsewhere = this.#elsewhere.get(place)?.filter((key) => isValid(keys, key)) ?? []
    return [...(this.#tms.get(place)?.values() ?? []), ...elsewhere]
  }
}

/** The key for an address and an application. It is unambiguous, because an address has no spaces. */
function placeOf(applicationId: string, address: string): string {
  return `${address} ${applicationId}`
}
