// All servers of a TM or an RM: chooses one for each request, and repeats requests where that is safe.
import type { Span } from '@opentelemetry/api'
import { type Address, formatAddress } from '../../../tc-core/base/address.ts'
import type { Runtime } from '../../../tc-core/base/runtime.ts'
import type { MessageOf } from '../../../tc-core/base/schema.ts'
import { backoff } from '../../../tc-core/base/timing.ts'
import { exceptionName, ResultCode } from '../../../tc-core/wire/messages/codes.ts'
import { GlobalBeginResult, GlobalStatus } from '../../../tc-core/wire/messages/index.ts'
import { prefixOf } from '../../../tc-core/wire/xid.ts'
import { clientClosed, hasCode, SeataError } from '../common/errors.ts'
import type { Settings } from '../common/options.ts'
import { inClientSpan } from '../common/tracing.ts'
import type { Connection, Request, Result } from './connection.ts'
import type { Dial } from './dial.ts'
import { type Role, Server, type ServerOwner } from './server.ts'

const FIRST_PAUSE_MS = 10
const MAX_PAUSE_MS = 1_000
/** How long other servers are preferred to one that could not serve a request. */
const AVOID_MS = 10_000
/** How often a held request checks whether a silent connection answers again (ms). */
const SILENCE_POLL_MS = 100

export interface Cluster {
  readonly addresses: readonly Address[]
  /** Gets all requests while it serves them. */
  readonly leader?: Address | undefined
}

export interface Policy<Answer extends Result> {
  /** For how long new attempts are made (ms). */
  readonly patience: number
  /** Replaces `patience` while no server answers, unless all servers refuse the client. It can only extend the wait. */
  readonly failoverPatience?: number
  /** The request may be sent again although it may have been executed. */
  readonly isRepeatable: boolean
  /** The request starts new work, so it is refused above `maxRequests`. */
  readonly isNewWork: boolean
  /** False: the answer says nothing yet, and the request is repeated. */
  isFinal(answer: Answer): boolean
}

/** What the TM and the RM of a client share. */
export interface Network {
  readonly settings: Settings
  readonly runtime: Runtime
  readonly dial: Dial
  /**
   * By the name of a server: the address in the XID that it has issued last. It differs from the name behind NAT, for
   * example.
   */
  readonly xidAddresses: Map<string, string>
  /**
   * The server lists of the TM and of the RM, which add themselves. If one of them finds a server silent, that counts
   * for both.
   */
  roles?: Servers[]
}

export class Servers implements ServerOwner {
  readonly runtime: Runtime
  readonly settings: Settings
  readonly role: Role
  readonly dial: Dial
  readonly #xidAddresses: Map<string, string>
  readonly #roles: readonly Servers[]
  /** Why no server is known. */
  #discoveryFailure = new Error('the client has not started, because the app is not ready yet')
  #servers: readonly Server[] = []
  #leader: Server | undefined
  /** Servers that have left the cluster, with the timers that close them. */
  readonly #leaving = new Map<Server, () => void>()
  readonly #sleepers = new Set<() => void>()
  #requests = 0
  #turn: number
  #isClosed = false

  constructor(role: Role, network: Network) {
    const { settings, runtime, dial, xidAddresses } = network
    this.#roles = network.roles ??= []
    network.roles.push(this)
    this.#xidAddresses = xidAddresses
    this.role = role
    this.settings = settings
    this.runtime = runtime
    this.dial = dial
    this.#turn = runtime.below(2 ** 16)
  }

  use({ addresses, leader }: Cluster): void {
    if (this.#isClosed) return
    const before = new Map(this.#servers.map((server) => [server.name, server]))
    const wanted = new Map(addresses.map((address) => [formatAddress(address), address]))
    // Requests that wait for a failover must not fail just when discovery names the successor.
    const awaitsFailover = this.#servers.some((server) => server.mayFailOver)
    this.#servers = [...wanted].map(([name, address]) => before.get(name) ?? new Server(address, this, awaitsFailover))
    for (const [name, server] of before) if (!wanted.has(name)) this.#retire(server)
    const next = leader && this.#servers.find(({ name }) => name === formatAddress(leader))
    if (next && next !== this.#leader) next.avoidedUntil = 0
    this.#leader = next
  }

  /** Closes the connection to a server that has left the cluster, after its requests have had time to end. */
  #retire(server: Server): void {
    this.#xidAddresses.delete(server.name)
    if (!server.connection) return server.close()
    const cancel = this.runtime.timer(this.settings.requestTimeout, () => {
      this.#leaving.delete(server)
      server.close()
    })
    this.#leaving.set(server, cancel)
  }

  discoveryFailed(error: Error): void {
    this.#discoveryFailure = error
    this.changed()
  }

  changed(): void {
    for (const wake of [...this.#sleepers]) wake()
  }

  /** Also true while no server answers, because a request then waits for a server whose version is not known yet. */
  get mayRollBackOldestFirst(): boolean {
    return !this.hasAnswering() || this.#servers.some((server) => server.mayRollBackOldestFirst)
  }

  /** Also false while no server answers, because a request then waits for a server whose version is not known yet. */
  get finishXaFirst(): boolean {
    return this.hasAnswering() && this.#servers.every((server) => !server.connection || server.finishesXaFirst)
  }

  /** False until the client has started and found servers, and after it has closed. */
  get areKnown(): boolean {
    return this.#servers.length > 0 && !this.#isClosed
  }

  get takingReports(): Connection[] {
    return this.#servers.flatMap(({ takesReports, connection }) => (takesReports && connection) || [])
  }

  hasAnswering(): boolean {
    return this.#servers.some((server) => this.#answers(server))
  }

  #answers({ name, connection }: Server): boolean {
    const isSilent = (same: Server) => same.connection?.isSilent && same.name === name
    return connection !== undefined && !this.#roles.some((role) => role.#servers.some(isSilent))
  }

  /** Resolves after `ms`, or when a server has changed. */
  #sleep(ms: number): Promise<void> {
    if (this.#isClosed) return Promise.resolve()
    return new Promise((resolve) => {
      const wake = () => {
        cancel()
        this.#sleepers.delete(wake)
        resolve()
      }
      const cancel = this.runtime.timer(ms, wake)
      this.#sleepers.add(wake)
    })
  }

  /** Sends the registration to all servers again. */
  register(): void {
    for (const server of this.#servers) server.register()
  }

  /**
   * Resolves when a server has accepted the client. Rejects with SEATA_REFUSED if all refuse it, or with
   * SEATA_UNAVAILABLE.
   */
  async connected(): Promise<void> {
    const deadline = this.runtime.steady() + this.settings.connectTimeout
    while (!this.#servers.some(({ connection }) => connection)) {
      if (this.#isClosed) throw clientClosed()
      const failures = this.#failures()
      if (failures.every((failure) => hasCode(failure, 'SEATA_REFUSED'))) throw failures[0]
      const left = deadline - this.runtime.steady()
      if (left <= 0) throw this.#unreachable(undefined)
      await this.#sleep(left)
    }
  }

  #failures(): (Error | undefined)[] {
    return this.#servers.length > 0 ? this.#servers.map(({ failure }) => failure) : [this.#discoveryFailure]
  }

  #unreachable(xid: string | undefined): SeataError {
    const failures = this.#failures()
    const reasons = failures.map((failure, index) => {
      const reason = failure?.message || (failure as NodeJS.ErrnoException | undefined)?.code || 'no answer yet'
      return this.#servers[index] ? `${this.#servers[index].name}: ${reason}` : reason
    })
    const cause = failures.find((failure) => failure)
    return new SeataError('SEATA_UNAVAILABLE', `no coordinator can be reached (${reasons.join('; ')})`, { xid, cause })
  }

  /**
   * Resolves with a final answer, which may be a failed result. Rejects with SEATA_NO_ANSWER if a request that is not
   * repeatable may have been executed, and with SEATA_UNAVAILABLE when the patience has run out.
   */
  request<Answer extends Result>(request: Request, policy: Policy<Answer>, traceparent: string): Promise<Answer> {
    // A client that waits for an outcome polls, which must not add a span each time.
    if (traceparent === '' || request.type === GlobalStatus.code) return this.#request(request, policy, traceparent)
    return inClientSpan(request.type, traceparent, (own, span) => this.#request(request, policy, own, span))
  }

  async #request<Answer extends Result>(
    request: Request,
    policy: Policy<Answer>,
    traceparent: string,
    span?: Span
  ): Promise<Answer> {
    const { xid } = request
    const { runtime, settings } = this
    if (policy.isNewWork && this.#requests >= settings.maxRequests) {
      const text = `${settings.maxRequests} requests wait for the coordinator, which is the limit (maxRequests)`
      throw new SeataError('SEATA_UNAVAILABLE', text, { xid })
    }
    const { patience, failoverPatience = 0 } = policy
    const since = runtime.steady()
    this.#requests++
    try {
      let cause: Error | undefined
      let hasSpareAttempt = true
      let lateAnswers = 0
      for (let failures = 0; ;) {
        if (this.#isClosed) throw clientClosed(xid)
        const chosen = this.#choose(xid)
        // A request that has only one attempt does not spend it on a connection that is probably lost.
        const isHeld = !policy.isRepeatable && failoverPatience > 0 && chosen?.connection?.isSilent
        const server = isHeld ? undefined : chosen
        let isAnswered = false
        if (server) {
          if (server.address.port)
            span?.setAttributes({ 'server.address': server.address.host, 'server.port': server.address.port })
          try {
            const answer = await server.connection!.request<Answer>(request, traceparent)
            if (cause) answer.isRepeated = true
            if (this.#isServed(server, answer) && policy.isFinal(answer)) return answer
            isAnswered = !isShuttingDown(answer)
            cause = new Error(answer.msg || 'its answer decides nothing')
          } catch (error) {
            if (!hasCode(error, 'SEATA_NO_ANSWER')) throw error
            // Only a server that is still connected is avoided. One without a connection is not chosen anyway, and
            // should be preferred again as soon as it is back.
            if (server.connection) server.avoidedUntil = runtime.steady() + AVOID_MS
            if (!policy.isRepeatable) throw error
            cause = error
          }
        }
        const waited = runtime.steady() - since
        // A server that is cut off fails its requests just before it hangs up. So the wait for a failover ends only
        // when a second late answer shows that the server stays.
        lateAnswers = isAnswered && waited >= patience ? lateAnswers + 1 : 0
        const awaitsFailover = waited >= patience && lateAnswers < 2 && this.#servers.some((one) => one.mayFailOver)
        const left = (awaitsFailover ? failoverPatience : patience) - waited
        if (left <= 0) {
          // One slow server must not use up the time of all.
          const isBetter = (other: Server) => other !== server && this.#isUsable(other)
          if (hasSpareAttempt && server && this.#servers.some(isBetter)) {
            hasSpareAttempt = false
            continue
          }
          if (!cause) throw this.#unreachable(xid)
          throw new SeataError('SEATA_UNAVAILABLE', `the coordinator cannot serve: ${cause.message}`, { xid, cause })
        }
        if (lateAnswers > 0) continue
        const pause = server ? backoff(++failures, FIRST_PAUSE_MS, MAX_PAUSE_MS) : isHeld ? SILENCE_POLL_MS : left
        await this.#sleep(Math.min(left, pause))
      }
    } finally {
      this.#requests--
    }
  }

  /**
   * Notes what an answer says about its server. Returns false if that is a Raft follower, which has executed nothing.
   */
  #isServed(server: Server, answer: Result): boolean {
    if (answer.resultCode === ResultCode.Success) {
      server.avoidedUntil = 0
      if (answer.type === GlobalBeginResult.code && this.#servers.length > 1)
        this.#xidAddresses.set(server.name, prefixOf((answer as MessageOf<typeof GlobalBeginResult>).xid))
      return true
    }
    const exception = (answer.exception = exceptionName(answer.transactionExceptionCode, server.version))
    const awaitsStore = exception === 'BeginFailed' && answer.msg.includes('durable=no')
    if (exception === 'NotRaftLeader' || exception === 'FailedStore' || isShuttingDown(answer) || awaitsStore)
      server.avoidedUntil = this.runtime.steady() + AVOID_MS
    // Only an operator can end that wait, so the refusal is final unless another server can be asked.
    if (awaitsStore) return this.#servers.every(({ avoidedUntil }) => avoidedUntil > this.runtime.steady())
    // A leader that loses the lead during a request sends the same code with another text.
    return !(exception === 'NotRaftLeader' && answer.msg.includes('not a leader'))
  }

  /**
   * Chooses the leader, else the server that the XID names, else by round robin. An address is never dialled only
   * because an XID names it.
   */
  #choose(xid: string | undefined): Server | undefined {
    if (this.#servers.length === 1) return this.#servers[0]!.connection && this.#servers[0]
    const usable = this.#servers.filter((server) => this.#isUsable(server))
    if (usable.length === 0) {
      const connected = this.#servers
        .filter(({ connection }) => connection)
        .sort((a, b) => a.avoidedUntil - b.avoidedUntil)
      return connected.find((server) => this.#answers(server)) ?? connected[0]
    }
    if (this.#leader && usable.includes(this.#leader)) return this.#leader
    const address = xid === undefined ? undefined : prefixOf(xid)
    const named = address && usable.find((server) => this.#hasAddress(server, address))
    return named || usable[this.#turn++ % usable.length]
  }

  #isUsable(server: Server): boolean {
    return server.avoidedUntil <= this.runtime.steady() && this.#answers(server)
  }

  #hasAddress({ name, resolvedName }: Server, address: string): boolean {
    return address === name || address === resolvedName || address === this.#xidAddresses.get(name)
  }

  close(): void {
    this.#isClosed = true
    for (const cancel of this.#leaving.values()) cancel()
    for (const server of [...this.#servers, ...this.#leaving.keys()]) server.close()
    this.changed()
  }
}

export function isOfStore(exception: Result['exception']): boolean {
  return exception === 'FailedStore' || exception === 'FailedWriteSession' || exception === 'NotRaftLeader'
}

export function isShuttingDown({ exception, msg }: Result): boolean {
  return exception === 'BeginFailed' && msg.includes('shutting down')
}
