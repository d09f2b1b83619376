// Which services have written with XA in a transaction, as far as one request knows.
//
// Seata's protocol has no prepare phase, so each request prepares its XA branch before it answers. Any other request
// to the same service has another branch, and cannot see those rows until the commit. The names of the writers
// therefore travel with calls and answers, and a service that finds its own name refuses SQL.
// The same header tells a called service how deep it is among requests that hold connections: see `depth`.
import { hash } from 'node:crypto'

const NAME = /[\w-]+/g
const NAME_LENGTH = 11
/**
 * A mark among the header's names. It says that an earlier caller has passed on none, so the list may be incomplete.
 */
const UNKNOWN = 'and-unknown'
/**
 * The depth travels among the header's names. Clients that do not know it skip it, because its length is not a name's.
 */
const DEPTH = /\bdepth\.([2-9])\b/
export const MAX_DEPTH = 3
/** Further names are left out, so that the header stays below 2.4 KB. */
export const MAX_WRITERS = 200

/** A hash, because an application id may have any length and characters. */
export function writerName(applicationId: string): string {
  return hash('sha256', applicationId, 'base64url').slice(0, NAME_LENGTH)
}

export class Writers {
  /** The app has declared that this work needs nothing that other requests have written. */
  isIndependent = false
  /** This request has written. */
  hasOwnWrite = false
  /** This request may hold a connection during its calls: in XA mode, or in an action with `nested: 'join'`. */
  usesPool = false
  /**
   * 0 in a launcher, 1 in a joined request, and one more for each joined caller that uses a pool, up to MAX_DEPTH. Each
   * depth has its own connections, so no request waits for one that its callers hold.
   */
  depth: number
  readonly #own: string
  /** Those that the caller has named, and those that the called services have. */
  #earlier: readonly string[]
  #called: readonly string[] = []

  constructor(own: string, isLauncher: boolean) {
    this.#own = own
    this.depth = isLauncher ? 0 : 1
    this.#earlier = isLauncher ? [] : [UNKNOWN]
  }

  /** A caller on the way here has not our client, so only the database knows who has written. */
  get mayLackNames(): boolean {
    return this.#earlier.includes(UNKNOWN)
  }

  /** Another request to this service has written. */
  get includesThisService(): boolean {
    return this.#earlier.includes(this.#own) || this.#called.includes(this.#own)
  }

  noteCaller(header: unknown, isCallerOurs: boolean): void {
    this.#earlier = namesIn(isCallerOurs ? header : `${UNKNOWN},${header ?? ''}`)
    if (this.depth > 0) this.depth = Math.min(Number(DEPTH.exec(String(header))?.[1] ?? 1), MAX_DEPTH)
  }

  noteAnswer(header: unknown): void {
    if (header) this.#called = namesIn(`${this.#called},${header}`)
  }

  /** The header for an answer. It leaves out the caller's names, because the caller would find its own among them. */
  get forAnswer(): string {
    return this.#listWith([])
  }

  get forCall(): string {
    const depth = Math.min(this.depth + Number(this.usesPool), MAX_DEPTH)
    return [this.#listWith(this.#earlier), depth > 1 && `depth.${depth}`].filter(Boolean).join()
  }

  #listWith(more: readonly string[]): string {
    return [...new Set([...(this.hasOwnWrite ? [this.#own] : []), ...this.#called, ...more])]
      .slice(0, MAX_WRITERS)
      .join()
  }
}

function namesIn(header: unknown): string[] {
  const names = String(header ?? '').match(NAME) ?? []
  return [...new Set(names.filter(({ length }) => length === NAME_LENGTH))].slice(0, MAX_WRITERS)
}
