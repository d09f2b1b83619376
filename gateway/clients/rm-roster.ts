// Keeps the gateway and its upstream informed of which connections serve which resources.
import type { Client, Upstream } from '../../tc-core/link/contract.ts'
import type { ClientSession } from './client-session.ts'
import type { RmRegistry } from './registration.ts'
import type { RmCalls } from './rm-calls.ts'

export class RmRoster implements RmRegistry {
  readonly phaseTwo: RmCalls
  readonly #upstream: Upstream

  constructor(phaseTwo: RmCalls, upstream: Upstream) {
    this.phaseTwo = phaseTwo
    this.#upstream = upstream
  }

  get hasJavaServers(): boolean {
    return this.#upstream.javaServers !== undefined
  }

  get mayRollBackOldestFirst(): boolean {
    return this.#upstream.javaServers?.mayRollBackOldestFirst ?? false
  }

  rmServes(session: ClientSession, resourceIds: readonly string[]): void {
    this.phaseTwo.rms.add(session, resourceIds)
    if (resourceIds.length > 0) this.#upstream.rmServes(session.client!, resourceIds)
  }

  rmDrops(session: ClientSession, resourceIds: readonly string[]): void {
    this.phaseTwo.rms.drop(session, resourceIds)
    if (session.client) this.#upstream.rmDrops(session.client, resourceIds)
  }

  renamed(session: ClientSession, before: Client): void {
    const upstream = this.#upstream
    upstream.clientGone(before)
    if (!session.isRm && !session.workarounds.registersOnce) return
    this.phaseTwo.rms.clientIdChanged(session, before.clientId)
    for (const list of session.resources.lists()) upstream.rmServes(session.client!, list)
    session.addWork(session.resources.bytes)
  }

  closed(session: ClientSession): void {
    this.phaseTwo.sessionClosed(session)
    if (session.client) this.#upstream.clientGone(session.client)
  }
}
