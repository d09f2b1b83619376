// The connections over which the nodes of a Redis-compatible store are asked for their status, round after round.

import type { StoreMember } from '../common/port.ts'
import { type Connection, CredentialsRefused } from './connection.ts'

/**
 * A connection is renewed after this many rounds, because only a new one shows that the password has changed, or that a
 * name leads to another server.
 */
export const ROUNDS_PER_CONNECTION = 5

/** The contact with a node. It lasts until a connection breaks, and so outlives the renewal of one that works. */
export interface Session {
  connection: Connection
  /** Why the login that should have replaced the connection was refused. */
  refusedLogin: string | null
}

export class SurveyConnections {
  readonly #connect: (node: string) => Promise<Connection>
  readonly #sessions = new Map<string, Session>()
  #rounds = 0
  #isClosed = false

  constructor(connect: (node: string) => Promise<Connection>) {
    this.#connect = connect
  }

  /** Closes the connections to all nodes that are not in the list. */
  beginRound(nodes: readonly string[]): void {
    this.#rounds++
    for (const node of this.#sessions.keys()) if (!nodes.includes(node)) this.#drop(node)
  }

  async sessionWith(node: string): Promise<Session> {
    const known = this.#sessions.get(node)
    if (known?.connection.up && this.#rounds % ROUNDS_PER_CONNECTION !== 0) return known
    let connection: Connection | undefined
    try {
      connection = await this.#connect(node)
      await connection.ping()
    } catch (error) {
      connection?.drop('closed')
      if (!known?.connection.up) throw error
      if (error instanceof CredentialsRefused) known.refusedLogin = error.message
      return known
    }
    const kept = known?.connection.up ? known : {}
    this.#drop(node)
    const session = Object.assign(kept, { connection, refusedLogin: null })
    this.#sessions.set(node, session)
    if (this.#isClosed) this.close()
    return session
  }

  /** Closes the connection to a node that has failed, and describes that node. */
  giveUp(node: string, error: Error): StoreMember {
    this.#drop(node)
    const trouble = error.message
    return { ...silentMember(node), trouble, ...(error instanceof CredentialsRefused && { refusedLogin: trouble }) }
  }

  #drop(node: string): void {
    this.#sessions.get(node)?.connection.drop('closed')
    this.#sessions.delete(node)
  }

  close(): void {
    this.#isClosed = true
    for (const node of this.#sessions.keys()) this.#drop(node)
  }
}

/** A member of which only the address is known. */
export function silentMember(address: string): Omit<StoreMember, 'trouble'> {
  return { name: address, address, role: 'unknown', lag: null, usedBytes: null, quotaBytes: null }
}
