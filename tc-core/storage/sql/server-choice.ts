// Chooses one of the listed servers for all connections of a process. Several may accept writes: the nodes of Galera,
// two proxies, but also two asynchronous masters, or a former primary that has booted again.

import { randomUUID } from 'node:crypto'
import { formatAddress } from '../../base/address.ts'
import type { Validity } from '../../base/certificate.ts'
import { systemRuntime as clock } from '../../base/runtime.ts'
import { withDeadline } from '../../base/timing.ts'
import type { Dialect } from './dialect.ts'
import { Session } from './session.ts'
import type { Server, SqlAddress } from './url.ts'

/**
 * How long the other servers are waited for once one accepts writes, and how long a write may take to reach them (ms).
 */
const OTHERS_MS = 2_000
const COMPARE_MS = 20_000
const POLL_MS = 20
/** Every process uses its store more often than this (ms). */
const IN_USE_MS = 5_000
const WATCH_MS = 10_000

export const nameOf = ({ host, port }: Server): string => formatAddress({ address: host, port })

class Diverged extends Error {}

export class ServerChoice {
  /** The server that is in use, or was used last. */
  server: Server
  /** Set while another server accepts writes, and has other data. */
  conflict: string | null = null
  /** See StoreMember. As of the last login to the chosen server. */
  validity: Validity | undefined
  readonly #dialect: Dialect
  readonly #address: SqlAddress
  readonly #sessions = new Set<Session>()
  readonly #probes = new Set<Session>()
  #choosing: Promise<void> | null = null
  #answeredAt = Number.NEGATIVE_INFINITY
  #watchedAt = clock.steady()
  isClosed = false

  constructor(dialect: Dialect, address: SqlAddress) {
    this.#dialect = dialect
    this.#address = address
    this.server = address.servers[0]!
  }

  /** The chosen server has answered a statement. */
  answered(): void {
    this.#answeredAt = clock.steady()
  }

  async connect(): Promise<Session> {
    // While another connection works, the server has not failed over.
    const isInUse = clock.steady() - this.#answeredAt < IN_USE_MS && [...this.#sessions].some(({ isOpen }) => isOpen)
    if (this.#address.servers.length === 1) return this.#open(this.server, this.#sessions)
    const same = isInUse && (await this.#open(this.server, this.#sessions, OTHERS_MS).catch(() => null))
    if (same) return same
    await (this.#choosing ??= this.#choose().finally(() => (this.#choosing = null)))
    return this.#open(this.server, this.#sessions)
  }

  async #open(server: Server, owner: Set<Session>, ms?: number): Promise<Session> {
    if (this.isClosed) throw new Error('the store is closed')
    const session: Session = new Session(server, () => owner.delete(session))
    owner.add(session)
    await session.open(this.#dialect, this.#address, ms)
    if (server === this.server && this.#address.tlsMode.startsWith('verify'))
      this.validity = session.connection.validity
    return session
  }

  /** Logs in to the chosen server, and out again. */
  async tryLogin(): Promise<void> {
    await (await this.#open(this.server, this.#probes)).end()
  }

  async #choose(): Promise<void> {
    this.server = await this.#survey()
    for (const session of this.#sessions) if (session.server !== this.server) session.drop()
  }

  /** Updates `conflict` from time to time. */
  watch(): void {
    if (this.#address.servers.length === 1 || clock.steady() - this.#watchedAt < WATCH_MS) return
    this.#watchedAt = clock.steady()
    this.#survey().then(
      () => (this.conflict = null),
      (error: Error) => (this.conflict = error instanceof Diverged ? error.message : null)
    )
  }

  /** Resolves with the first server that accepts writes, if all that do so are one database. */
  async #survey(): Promise<Server> {
    const attempts = this.#address.servers.map((server) => this.#open(server, this.#probes))
    try {
      await Promise.any(attempts).catch(({ errors }: AggregateError) => {
        // A refused login says more than a server that is down.
        throw errors.find((error) => this.#dialect.kindOf(error) !== null) ?? errors.at(-1)
      })
      const answers = attempts.map((attempt) => withDeadline(clock, OTHERS_MS, attempt).catch(() => undefined))
      const writable = (await Promise.all(answers)).filter((session) => session !== undefined)
      const isShared = writable.length === 1 || (await withDeadline(clock, COMPARE_MS, areOne(writable)))
      if (isShared) return writable[0]!.server
      const names = writable.map(({ server }) => nameOf(server)).join(' and ')
      // Galera pauses when it loses a server, and a former primary may wait for its synchronous standby.
      if (isShared === undefined)
        throw new Diverged(
          `${names} cannot be compared, because a test write hangs or cannot be read: if one is a former primary, stop it`
        )
      throw new Diverged(
        `${names} accept writes, but do not share them as one server or one synchronous cluster: stop all but the current primary, or make them read-only`
      )
    } finally {
      for (const attempt of attempts) attempt.then((session) => session.end()).catch(() => {})
    }
  }

  async close(): Promise<void> {
    this.isClosed = true
    await Promise.all([...this.#sessions, ...this.#probes].map((session) => session.end()))
  }
}

/**
 * Whether the servers are one database; undefined if that cannot be found out. They must report the same identity,
 * because a test write also reaches an asynchronous master, where two inserts of one key do not exclude each other. The
 * test write then exposes copies, such as two halves of Galera that were bootstrapped separately.
 */
async function areOne(sessions: readonly Session[]): Promise<boolean | undefined> {
  const identities = await Promise.all(sessions.map(({ connection }) => connection.identity()))
  return new Set(identities).size === 1 && shareData(sessions)
}

/** Whether a test write to the first server reaches the others. Undefined: a server could not be read. */
async function shareData([first, ...others]: readonly Session[]): Promise<boolean | undefined> {
  const { connection } = first!
  const key = `scratch:${randomUUID()}`
  await connection.prepare()
  await connection.set(key, Buffer.of(0))
  const until = clock.steady() + OTHERS_MS
  const sees = async (other: Session) => {
    for (let isLast = false; !isLast; await clock.sleep(POLL_MS)) {
      isLast = clock.steady() > until
      // An error is tolerated, because a new table may not have arrived at that server either.
      const rows = await other.connection.read([key], true).catch(() => undefined)
      if (rows?.length) return true
      if (rows && isLast) return false
    }
    return undefined
  }
  const seen = await Promise.all(others.map(sees))
  await connection.delete([key])
  return seen.includes(false) ? false : seen.every(Boolean) || undefined
}
