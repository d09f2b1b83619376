// What an incident is, and the causes that many of them share.
import type { Server } from './server.ts'
import { type Habits, USUAL } from './shop.ts'
import type { Deployment, Options, Site } from './site.ts'
import type { Store } from './store.ts'

/** Returns the function that ends the incident. */
export type Cause = (site: Site) => (() => unknown) | Promise<() => unknown>

export interface Incident {
  readonly title: string
  /** Default: all. */
  readonly on?: readonly Deployment[]
  readonly options?: Options
  readonly cause: Cause
  /** Default: 50. */
  readonly seconds?: number
  /** Alerts must have ended so many seconds after the repair. Default: 40. */
  readonly recovery?: number
  /** What the first problem must say, as `code: title: detail. advice`. Default: there is no problem, and no alert. */
  readonly first?: RegExp
  /** The same before Java servers, if it differs. */
  readonly firstAtJava?: RegExp | null
  /** Whether callers keep failing. This guards against an incident that has no effect. */
  readonly fails?: boolean
  /** Processes restart or cannot be scraped, or outcomes stay open, so the console's charts cannot be compared. */
  readonly losesCounts?: boolean
  readonly keepsLeaders?: boolean
  /** A fragment has no leader until the cluster has placed it anew, while new orders succeed in the others. */
  readonly losesLeader?: boolean
  /** A rollback has failed before, and must never seem to be solved. */
  readonly hidesFailure?: boolean
  /** All orders roll back, and the first problem says why. So they get no alert of their own. */
  readonly explainsRollbacks?: boolean
  /** The options that run out. The first problem must name them. */
  readonly limits?: readonly string[]
  /** Default: any. With `warning`, nothing may be critical. */
  readonly severity?: 'critical' | 'warning'
  /** What `events` must list in the end. No node may have a trouble there. */
  readonly event?: RegExp
  /** Rules of Prometheus that must fire. */
  readonly rules?: readonly string[]
  /** It runs only with LONG_TESTS=1. */
  readonly isLong?: boolean
}

export const OWN = ['single', 'peers', 'cluster'] as const
export const SEVERAL = ['peers', 'cluster'] as const
export const NOTHING = () => {}

export const callers =
  (habits: Partial<Habits>) =>
  ({ shop }: Site) => {
    shop.habits = { ...USUAL, ...habits }
    return () => (shop.habits = USUAL)
  }

export const store = (state: Partial<Store>) => (site: Site) => {
  const before = { ...site.store }
  Object.assign(site.store, state)
  return () => Object.assign(site.store, before)
}

export const both =
  (...causes: Cause[]): Cause =>
  async (site) => {
    const ends: (() => unknown)[] = []
    for (const cause of causes) ends.unshift(await cause(site))
    return async () => {
      for (const end of ends) await end()
    }
  }

export function kill(...servers: Server[]): () => unknown {
  for (const { host } of servers) host.kill()
  return () => Promise.all(servers.map((server) => server.start()))
}

export async function restartWith(server: Server, options: object): Promise<() => unknown> {
  await server.restart(options)
  return () => server.restart()
}

export const doorsWith =
  (options: object): Cause =>
  (site) =>
    both(...site.doors.map((door) => () => restartWith(door, options)))(site)

export const OUTAGE = { fails: true, losesCounts: true }
export const LOST = { on: SEVERAL, losesCounts: true, first: /^(gateway|node)-lost.*[np]2/ }
