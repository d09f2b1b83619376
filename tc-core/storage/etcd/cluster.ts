// Chooses the member of an etcd cluster that is asked, and changes it when it fails or another one leads. The leader is
// preferred, because other members forward every write to it, and learn later that it is done.

import { Metadata } from '@grpc/grpc-js'
import { systemRuntime } from '../../base/runtime.ts'
import { withDeadline } from '../../base/timing.ts'
import { clearestKind, StorageError, StoreUnavailable, ValueTooLarge } from '../common/port.ts'
import type { EtcdAddress } from './address.ts'
import { EtcdFailure, EtcdMember } from './member.ts'
import { authenticateRequest, type Method, RPC, tokenIn } from './messages.ts'
import { EtcdSurvey } from './survey.ts'

/** Time limit for an answer (ms). After that another member is used, because this one may be frozen. */
const MEMBER_TIMEOUT_MS = 1000
/**
 * Time limits for a member to accept a connection and to report its status (ms). The quick one keeps a frozen member
 * from delaying the search during an election. If no member meets it, each round trip gets the time of a call.
 */
const CONNECT_MS = { quick: 500, slow: 5 * MEMBER_TIMEOUT_MS }
/** How long to wait for the leader's status after another member has answered (ms). */
const LEADER_MS = 100
/** Pause after no member has answered (ms). */
const PAUSE_MS = 50
/**
 * After this time, a leader that we cannot reach is accepted again (ms). etcd elects a new one within two seconds, so
 * the old one is probably alive and unreachable only for us.
 */
const LOST_LEADER_MS = 5000
/** Maximum attempts for a read, if there is time. */
const MAX_ATTEMPTS = 3

export class EtcdCluster {
  readonly survey: EtcdSurvey
  readonly #address: EtcdAddress
  #metadata = new Metadata()
  #member: EtcdMember | null = null
  #connecting: Promise<EtcdMember> | null = null
  /** Address of the member that failed last. Others are tried before it. */
  #failedAddress: string | null = null
  /** Member ids by address, for members that have reported theirs. */
  readonly #ids = new Map<string, string>()
  /** A leader that does not answer although other members name it, and since when. */
  #lostLeader = { id: '', since: 0 }
  #connectMs = CONNECT_MS.quick
  #loginMs = MEMBER_TIMEOUT_MS
  #closed = false

  constructor(address: EtcdAddress) {
    this.#address = address
    this.survey = new EtcdSurvey(address, () => this.#metadata)
  }

  /**
   * Calls a member until `end` (a time of performance.now()). Rejects with StorageError. A request that was sent is
   * repeated only if it is `repeatable`, if a learner refused it, or if its token was refused. Before it is sent,
   * members are tried as long as there is time.
   */
  async call(method: Method, request: Buffer, repeatable: boolean, end: number): Promise<Buffer> {
    let isTokenRenewed = false
    for (let attempt = 1; ; attempt++) {
      const member = this.#member ?? (await this.#connect(end))
      const ms = end - performance.now()
      if (ms <= 0) throw new StorageError(`etcd ${member.address}: no time was left for the request`)
      try {
        const answer = this.#send(member, method, request)
        return await (ms < MEMBER_TIMEOUT_MS ? withTimeout(answer, ms) : answer)
      } catch (error) {
        if (error instanceof StorageError) throw error
        const failure = error as EtcdFailure
        const mayRepeat = failure.isMemberFault && (repeatable || failure.isFromLearner) && attempt < MAX_ATTEMPTS
        if (failure.isTokenRefused && this.#address.login && !isTokenRenewed) {
          this.#drop(member)
          isTokenRenewed = true
        } else if (!mayRepeat) throw storageError(failure)
      }
    }
  }

  /**
   * Sends a request, and gives the member its full timeout, even if the caller has less time left. Otherwise a call
   * that has waited for a slow reconnect would drop the new connection, and so would each call after it.
   */
  #send(member: EtcdMember, method: Method, request: Buffer): Promise<Buffer> {
    return member.call(method, request, this.#metadata, MEMBER_TIMEOUT_MS).catch((failure: EtcdFailure) => {
      if (failure.isMemberFault) this.#drop(member)
      throw failure
    })
  }

  /** Resolves when a member answers that knows a leader and accepts our login. */
  async connect(end: number): Promise<void> {
    await this.#connect(end)
  }

  /**
   * Changes to the leader, if it has a usable address. Otherwise writes would go through a follower until that one
   * fails. Only the current member is trusted to name the leader, because another server may have come back as a
   * cluster of its own. Never rejects.
   */
  async followLeader(): Promise<void> {
    const { leaders } = this.survey
    const current = this.#member
    const leader = current && leaders.get(current.id)
    if (!leader || leader === current.id) return
    const mayLead = (id = '') => id === leader || !leaders.has(id)
    const candidates = this.#usable
      .filter((address) => address !== current.address && mayLead(this.#ids.get(address)))
      .map((address) => new EtcdMember(address, this.#address))
    const asked = candidates.map(async (member) => {
      await this.#askStatus(member, this.#connectMs)
      return member.id === leader ? member : Promise.reject(new StorageError('it does not lead'))
    })
    const next = await Promise.any(asked).catch(() => current)
    if (this.#member === current) this.#member = next
    // Calls in flight continue.
    for (const member of [current, ...candidates]) if (member !== this.#member) member.close()
  }

  /**
   * The addresses that may be used. Members may have been replaced since the start, so the survey's addresses are
   * preferred, but only if the URL has the cluster's id, which keeps foreign servers out.
   */
  get #usable(): readonly string[] {
    const { members, cluster } = this.#address
    const current = cluster === '' ? [] : this.survey.addresses
    return current.length > 0 ? current : members
  }

  /** Calls in flight continue; the next call looks for another member. */
  #drop(member: EtcdMember): void {
    if (this.#member !== member) return
    this.#member = null
    this.#failedAddress = member.address
    member.close()
  }

  /** All callers share one search, each with its own deadline. */
  #connect(end: number): Promise<EtcdMember> {
    if (this.#closed) return Promise.reject(new StorageError('the store is closed'))
    this.#connecting ??= this.#findMember()
    return withTimeout(this.#connecting, end - performance.now())
  }

  async #findMember(hasToken = false): Promise<EtcdMember> {
    const all = this.#usable
    const others = all.filter((address) => address !== this.#failedAddress)
    const candidates = (others.length > 0 ? others : all).map((address) => new EtcdMember(address, this.#address))
    let chosen: EtcdMember | null = null
    try {
      const { ready, first } = await this.#askAll(candidates)
      const best = first.isLeader ? first : await preferLeader(ready, first)
      // An AggregateError, as if no member had answered, so that opening the store is retried.
      if (await this.#checkForLostLeader(best))
        throw new AggregateError([new Error(`${best.address}: its leader is gone, and no new one is elected yet`)])
      await this.#logIn(best)
      // Since etcd 3.6, a member reports its leader only to clients with a token, so search again with the new token.
      if (best.id === '' && !hasToken) return await this.#findMember(true)
      if (this.#closed) throw new StorageError('the store is closed')
      this.#connecting = null
      if (best.isLeader) this.#lostLeader.id = ''
      this.#member = chosen = best
      return best
    } catch (error) {
      this.#failedAddress = null
      setTimeout(() => (this.#connecting = null), PAUSE_MS).unref()
      throw storageError(error)
    } finally {
      for (const member of candidates) if (member !== chosen) member.close()
    }
  }

  /** Resolves as soon as one member is ready, and chooses the time limit of the next search. */
  async #askAll(members: readonly EtcdMember[]): Promise<{ ready: Promise<EtcdMember>[]; first: EtcdMember }> {
    const since = performance.now()
    const isSlow = () => performance.now() - since > CONNECT_MS.quick / 2
    const ready = members.map((member) => this.#askStatus(member, this.#connectMs))
    try {
      const first = await Promise.any(ready)
      this.#connectMs = isSlow() ? CONNECT_MS.slow : CONNECT_MS.quick
      return { ready, first }
    } catch (error) {
      if (members.some(({ id }) => id !== '')) this.#connectMs = CONNECT_MS.quick
      else if (isSlow()) this.#connectMs = CONNECT_MS.slow
      throw error
    }
  }

  #askStatus(member: EtcdMember, ms: number): Promise<EtcdMember> {
    return member.ready(this.#metadata, ms).finally(() => {
      if (member.id !== '') this.#ids.set(member.address, member.id)
    })
  }

  /**
   * Whether the leader that this member names is gone. Until a new one is elected, members forward writes to the lost
   * leader, and those writes are never answered.
   */
  async #checkForLostLeader({ id, leader }: EtcdMember): Promise<boolean> {
    const named = leader === id ? undefined : [...this.#ids].find(([, known]) => known === leader)
    if (!named) return false
    const member = new EtcdMember(named[0], this.#address)
    await this.#askStatus(member, LEADER_MS).catch(() => {})
    member.close()
    if (!member.isSurelyNotLeader) return false
    const now = performance.now()
    if (this.#lostLeader.id !== leader) this.#lostLeader = { id: leader, since: now }
    return now - this.#lostLeader.since < LOST_LEADER_MS
  }

  async #logIn(member: EtcdMember): Promise<void> {
    const { login } = this.#address
    if (!login) return
    const request = authenticateRequest(login.name, login.password)
    const metadata = new Metadata()
    const answer = await member.call(RPC.authenticate, request, new Metadata(), this.#loginMs).catch((error) => {
      // Allow more time for the next login, because hashing the password takes an overloaded member much longer than
      // any call.
      this.#loginMs = CONNECT_MS.slow
      throw error
    })
    metadata.set('token', tokenIn(answer))
    this.#metadata = metadata
  }

  close(): void {
    this.#closed = true
    this.survey.close()
    this.#member?.close()
    this.#member = null
  }
}

/** Converts any error to a StorageError with a readable message. */
export function storageError(error: unknown): StorageError {
  if (error instanceof StorageError) return error
  const errors: Error[] = error instanceof AggregateError ? error.errors : [error as Error]
  const text = errors.map(({ message }) => message).join('; ')
  const Kind = error instanceof EtcdFailure && error.isTooLarge ? ValueTooLarge : StorageError
  const kind = clearestKind(errors.map((one) => (one as Partial<EtcdFailure>).kind))
  return new Kind(`etcd ${text}`, { cause: error, kind })
}

/** The leader among these members if it answers soon; otherwise `other`. */
function preferLeader(ready: readonly Promise<EtcdMember>[], other: EtcdMember): Promise<EtcdMember> {
  const leading = ready.map(async (member) => {
    if (!(await member).isLeader) throw new StorageError('it does not lead')
    return member
  })
  return withTimeout(Promise.any(leading), LEADER_MS).catch(() => other)
}

function withTimeout<T>(promise: Promise<T>, ms: number): Promise<T> {
  return withDeadline(systemRuntime, Math.max(0, ms), promise, () => {
    throw new StoreUnavailable('etcd: no member answered in time')
  })
}
