// Finds the leader of a Raft group of Java servers. A member that does not lead refuses every request and says so, so
// it is asked for the status of a transaction. This needs neither HTTP nor a login.

import { every, type Runtime } from '../../tc-core/base/runtime.ts'
import { NO_XID, statusQuery } from '../../tc-core/link/own-requests.ts'
import type { JavaServer } from './java-server.ts'

const TICK_MS = 100
/** A leader that has answered nothing for this long is asked whether it still leads (ms). */
const ASK_LEADER_MS = 1_000
/**
 * After this time, all members are asked (ms). This is shorter than an election. Members that do not lead log an error
 * for each question.
 */
const ASK_ALL_MS = 1_500
/**
 * After a leader has refused a request, its answers to status queries do not make it the leader again for this long
 * (ms). A member that was frozen may answer queries and refuse requests until it is restarted.
 */
const DOUBT_MS = 1_000

interface RaftLeaderOwner {
  readonly runtime: Runtime
  /** Another member leads now, or none. */
  leaderChanged(leader: JavaServer | null): void
}

export class RaftLeader {
  readonly #members: readonly JavaServer[]
  readonly #owner: RaftLeaderOwner
  readonly #stop: () => void
  readonly #asked = new Set<JavaServer>()
  leader: JavaServer | null = null
  /** When the leader last answered like one (ms). */
  #confirmedAt = 0
  #doubted: JavaServer | null = null
  #doubtedUntil = 0

  constructor(members: readonly JavaServer[], owner: RaftLeaderOwner) {
    this.#members = members
    this.#owner = owner
    this.#stop = every(owner.runtime, TICK_MS, () => this.#tick())
  }

  get #quietFor(): number {
    return this.#owner.runtime.steady() - this.#confirmedAt
  }

  #tick(): void {
    const { leader } = this
    if (!leader || this.#quietFor >= ASK_ALL_MS) for (const member of this.#members) this.#ask(member)
    else if (this.#quietFor >= ASK_LEADER_MS) this.#ask(leader)
  }

  #ask(member: JavaServer): void {
    if (this.#asked.has(member)) return
    this.#asked.add(member)
    const answered = (leads: boolean) => {
      this.#asked.delete(member)
      if (!leads) this.denied(member)
      else if (!this.excludes(member) && !this.#doubts(member)) this.#set(member)
    }
    // The upstream refuses the query if the member says that it does not lead.
    const query = statusQuery(NO_XID, { answer: () => answered(true), refuse: () => answered(false) })
    if (!member.request(query)) answered(false)
  }

  /** Whether another member leads. One that was frozen believes for a while that it still does. */
  excludes(member: JavaServer): boolean {
    return this.leader !== null && this.leader !== member && this.#quietFor < ASK_ALL_MS
  }

  /** The member answered a request like a leader. */
  confirmed(member: JavaServer): void {
    if (member === this.leader) this.#confirmedAt = this.#owner.runtime.steady()
  }

  /** The member refused a request, because it does not lead. */
  refused(member: JavaServer): void {
    if (member === this.leader) {
      this.#doubted = member
      this.#doubtedUntil = this.#owner.runtime.steady() + DOUBT_MS
    }
    this.denied(member)
  }

  #doubts(member: JavaServer): boolean {
    return member === this.#doubted && this.#owner.runtime.steady() < this.#doubtedUntil
  }

  /** The member does not lead, or cannot be reached. */
  denied(member: JavaServer): void {
    if (member === this.leader) this.#set(null)
  }

  #set(leader: JavaServer | null): void {
    this.#confirmedAt = this.#owner.runtime.steady()
    if (leader === this.leader) return
    this.leader = leader
    this.#owner.leaderChanged(leader)
  }

  close(): void {
    this.#stop()
  }
}
