// Limits wrong passwords, for each address and for each user. An attacker must not be able to lock a user out, so an
// address from which the user has logged in before has its own counter, and all counters expire after a minute.
import { RecentMap } from '../../../tc-core/base/collections.ts'

const WINDOW_MS = 60_000
/** Wrong passwords from one address, or for one user from a known address. */
export const MAX_OF_ADDRESS = 10
/** Wrong passwords for one user from all unknown addresses together. It takes several addresses to reach this limit. */
export const MAX_OF_USER = 50
/** Each map remembers this many recent entries, and at most twice as many. */
const ENTRIES = 10_000

interface Count {
  failures: number
  readonly until: number
}

export class Attempts {
  readonly #now: () => number
  readonly #counts = new RecentMap<string, Count>(ENTRIES)
  /** The pairs of user and address that have logged in successfully. */
  readonly #known = new RecentMap<string, true>(ENTRIES)

  /** @param now returns the time in ms */
  constructor(now: () => number) {
    this.#now = now
  }

  /** How long no password is accepted (ms), or 0. */
  waitOf(user: string, address: string): number {
    const waits = this.#limitsOf(user, address).map(([key, max]) => {
      const count = this.#counts.get(key)
      return count && count.failures >= max ? count.until - this.#now() : 0
    })
    return Math.max(0, ...waits)
  }

  /** Counts a wrong password. */
  fail(user: string, address: string): void {
    for (const [key] of this.#limitsOf(user, address)) this.#add(key)
  }

  /** Remembers that the user has logged in from this address. */
  know(user: string, address: string): void {
    this.#known.set(pairOf(user, address), true)
  }

  #limitsOf(user: string, address: string): [key: string, max: number][] {
    const pair = pairOf(user, address)
    if (this.#known.get(pair)) return [[pair, MAX_OF_ADDRESS]]
    return [
      [`address ${networkOf(address)}`, MAX_OF_ADDRESS],
      [`user ${user}`, MAX_OF_USER]
    ]
  }

  #add(key: string): void {
    const count = this.#counts.get(key)
    if (count && count.until > this.#now()) count.failures++
    else this.#counts.set(key, { failures: 1, until: this.#now() + WINDOW_MS })
  }
}

function pairOf(user: string, address: string): string {
  return `${networkOf(address)} ${user}`
}

/**
 * The network that counts as one address: an IPv4 address itself, or the /64 prefix of an IPv6 address, since one
 * customer has all of these.
 */
export function networkOf(address: string): string {
  const ipv4 = /^(::ffff:)?(\d+\.\d+\.\d+\.\d+)$/i.exec(address)?.[2]
  if (ipv4 !== undefined) return ipv4
  const [first = ''] = address.split('::', 1)
  return [...first.split(':'), '0', '0', '0', '0'].slice(0, 4).join(':')
}
