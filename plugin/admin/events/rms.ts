// Notices which services have connected their RMs to this gateway, and which have gone.
import type { Change } from '../../backend/change.ts'

export interface RmConnection {
  readonly client: { readonly applicationId: string } | null
  readonly isRm: boolean
  readonly closed: boolean
  /** `ip:port` */
  readonly address: string
}

/** The maximum length of an application's name in an event. */
const MAX_NAME = 200

/**
 * Tracks services, each of which is an application on one machine. So a connection that is merely replaced is no event.
 */
export class RmWatch {
  #services = new Map<string, Pick<Change, 'subject' | 'text'>>()

  /** The services that have connected or disconnected since the last call. */
  changes(connections: Iterable<RmConnection>): Change[] {
    const before = this.#services
    const now: typeof before = new Map()
    for (const { client, isRm, closed, address } of connections) {
      if (!client || !isRm || closed) continue
      const subject = client.applicationId.slice(0, MAX_NAME)
      const text = address.slice(0, address.lastIndexOf(':'))
      now.set(`${text} ${subject}`, { subject, text })
    }
    this.#services = now
    const only = (event: string, here: typeof before, other: typeof before) =>
      [...here].flatMap(([key, service]): Change[] => (other.has(key) ? [] : [{ kind: 'rm', event, ...service }]))
    return [...only('disconnected', before, now), ...only('connected', now, before)]
  }
}
