// Java servers that share their sessions, as one upstream: a single server, a Raft group, or servers with one database.

import { RecentMap } from '../../tc-core/base/collections.ts'
import { type Logger, RateLimited } from '../../tc-core/base/logger.ts'
import type { Runtime } from '../../tc-core/base/runtime.ts'
import { ListedNames } from '../../tc-core/base/transaction-names.ts'
import { outcomeOf } from '../../tc-core/counts/tally.ts'
import type { CallOutcome, Client, Downstream, LinkRequest } from '../../tc-core/link/contract.ts'
import { ask } from '../../tc-core/link/own-requests.ts'
import { isConflict, LoadControl } from '../../tc-core/load-control/load-control.ts'
import type { LoadControlMetrics } from '../../tc-core/load-control/metrics.ts'
import { anyClientOf } from '../../tc-core/wire/client-id.ts'
import {
  BranchStatus,
  BranchType,
  ResultCode,
  GlobalStatus as Status,
  statusFor
} from '../../tc-core/wire/messages/codes.ts'
import {
  BranchCommit,
  BranchRegister,
  GlobalBegin,
  GlobalCommit,
  GlobalRollback,
  GlobalStatus
} from '../../tc-core/wire/messages/index.ts'
import { V2_0_0 } from '../../tc-core/wire/messages/version.ts'
import { prefixOf } from '../../tc-core/wire/xid.ts'
import { endsTransaction } from '../clients/treatment.ts'
import { type AnyResult, answerFor, isNotLeader, statusAfterTimeout, succeeded } from './java-answer.ts'
import type { JavaCall, JavaConnection } from './java-connection.ts'
import { JavaServer } from './java-server.ts'
import { type JavaUrl, nameOf } from './java-url.ts'
import { Outcomes } from './outcomes.ts'
import { RaftLeader } from './raft-leader.ts'
import { messageOf, typeOf, xidOf } from './requests.ts'

/** How long a Java server waits for an RM (ms). */
const CALL_MS = 30_000
/**
 * The client is remembered for this many branches, and at times for up to twice as many. For older ones, any client of
 * the application is called that serves the resource.
 */
const MAX_BRANCHES = 100_000
/** The most addresses in XIDs that are remembered. A server has one, and may have had others before. */
const MAX_PREFIXES = 1_000
/**
 * The lack of a leader is logged at most once in this time (ms), because a group whose members disagree may lose its
 * leader all the time.
 */
const NO_LEADER_LOG_MS = 10_000

export interface JavaUpstreamOptions {
  readonly url: JavaUrl
  /** The number under which the gateway knows these servers. */
  readonly fragment: number
  readonly logger: Logger
  readonly runtime: Runtime
  readonly downstream: () => Downstream | null
  /** Default: no load control. */
  readonly loadControl?: { readonly names: string; readonly metrics: LoadControlMetrics }
}

/** The state of a server, as operators see it. */
export interface JavaServerState {
  readonly address: string
  readonly up: boolean
  readonly trouble: string
  readonly leads?: boolean
}

export class JavaUpstream {
  readonly url: JavaUrl
  readonly name: string
  readonly #options: JavaUpstreamOptions
  readonly #servers: readonly JavaServer[]
  readonly #raft: RaftLeader | null
  /**
   * The client that registered each branch. A Java server only knows the gateway, so its phase-two calls do not name
   * the client.
   */
  readonly #clientIds = new RecentMap<bigint, string>(MAX_BRANCHES)
  readonly #loadControl: LoadControl
  readonly #outcomes = new Outcomes()
  /** The server of each `host:port` that begins the XIDs of these servers. */
  readonly #prefixes = new Map<string, JavaServer | null>()
  readonly #noLeaderLog = new RateLimited(NO_LEADER_LOG_MS)
  /** The leader that was logged last. */
  #loggedLeader: JavaServer | null = null
  #turn = 0
  #isServed = false
  /**
   * When a server that had been out of reach was last reached again (steady ms). Its Raft group may need some seconds
   * to find a leader.
   */
  reachedAt = 0
  /** Called before a client learns that its transaction has ended. */
  onEnded: (xid: string) => void = () => {}

  constructor(options: JavaUpstreamOptions) {
    const { url, runtime } = options
    this.url = url
    this.name = nameOf(url)
    this.#options = options
    const names = new ListedNames(options.loadControl?.names)
    this.#loadControl = new LoadControl(() => names, {
      clock: runtime,
      logger: options.logger,
      metrics: options.loadControl?.metrics,
      execute: (begin) => this.#send(begin),
      waited: (begin, wait) => begin.delayed?.(wait)
    })
    this.#servers = url.servers.map(
      (endpoint) =>
        new JavaServer(endpoint, {
          runtime,
          changed: (server, trouble) => this.#changed(server, trouble),
          refused: ({ address }, { applicationId, transactionServiceGroup }, reason) =>
            options.logger.warn(
              {
                address,
                applicationId,
                transactionServiceGroup,
                reason,
                advice: 'Read the log of that server, and check that its serializer is seata or protobuf.'
              },
              'a Java server does not accept an application'
            ),
          answered: (server, request, result, body) => this.#answered(server, request, result, body),
          // A repeated registration could add a second branch, whose RM would be told to commit work that it never did.
          // Other requests are safe to repeat: a repeated begin only leaves a transaction without branches, which times
          // out.
          lost: (request) => request.refuse(typeOf(request) === BranchRegister.code ? 'uncertain' : 'lost'),
          called: (server, connection, id, call) => this.#called(server, connection, id, call)
        })
    )
    for (const prefix of url.xids) this.#prefixes.set(prefix, null)
    // Java writes IPv6 addresses without brackets.
    for (const server of this.#servers) this.#prefixes.set(`${server.endpoint.host}:${server.endpoint.port}`, server)
    this.#raft =
      url.mode === 'raft'
        ? new RaftLeader(this.#servers, { runtime, leaderChanged: (leader) => this.#leaderChanged(leader) })
        : null
  }

  /** Whether requests can be sent now. */
  get serves(): boolean {
    return this.#raft ? (this.#raft.leader?.isUp ?? false) : this.#servers.some(({ isUp }) => isUp)
  }

  get servers(): JavaServerState[] {
    const leader = this.#raft?.leader
    return this.#servers.map((server) => ({
      address: server.address,
      up: server.isUp,
      trouble: server.trouble,
      ...(this.#raft && { leads: server === leader })
    }))
  }

  /** The newest version among the servers that were reached; 0 if none was. */
  get version(): number {
    return Math.max(...this.#servers.map(({ version }) => version))
  }

  /**
   * Whether a server may have the bug of Seata 2.0.0 that rolls back the oldest branch first. Clients are told only
   * once, so this includes servers that were not reached yet, or may be upgraded to 2.0.0.
   */
  get mayRollBackOldestFirst(): boolean {
    return this.#servers.some(({ version }) => version <= V2_0_0)
  }

  /** What is wrong, in words. */
  get troubles(): string[] {
    const down = this.#servers.filter(({ isUp }) => !isUp).map(({ address, trouble }) => `${address}: ${trouble}`)
    return this.serves ? [] : [`${this.name}: ${down.join('; ') || 'no server leads'}`]
  }

  /** Whether the transaction began at one of these servers, as far as is known. */
  began(xid: string): boolean {
    return this.#prefixes.has(prefixOf(xid))
  }

  /** Called when a transaction was found at these servers. Remembers that the address in its XID is one of theirs. */
  learn(xid: string): void {
    if (!this.began(xid)) this.#remember(xid, null)
  }

  #remember(xid: string, server: JavaServer | null): void {
    const prefix = prefixOf(xid)
    if (this.#prefixes.get(prefix) === server) return
    this.#prefixes.set(prefix, server)
    if (this.#prefixes.size > MAX_PREFIXES) this.#prefixes.delete(this.#prefixes.keys().next().value!)
  }

  #changed(server: JavaServer, trouble: string): void {
    const { logger, runtime } = this.#options
    const { address } = server
    if (trouble === '') {
      this.reachedAt = runtime.steady()
      logger.info({ address }, 'a Java server can be reached')
    } else {
      logger.warn({ address, reason: trouble }, 'a Java server cannot be reached')
      this.#raft?.denied(server)
    }
    this.#update()
  }

  /** Requests at the other servers are given up, because a former leader may be frozen and never answer. */
  #leaderChanged(leader: JavaServer | null): void {
    const { logger, runtime } = this.#options
    if (leader && leader !== this.#loggedLeader) {
      logger.info({ address: leader.address }, 'a Java server leads its Raft group')
      this.#loggedLeader = leader
    } else if (!leader) {
      this.#noLeaderLog.pass(runtime.steady(), () => {
        logger.warn({ servers: this.name }, 'no Java server leads the Raft group')
        this.#loggedLeader = null
      })
    }
    if (leader) for (const server of this.#servers) if (server !== leader) server.giveUp()
    this.#update()
  }

  #update(): void {
    const { serves } = this
    if (serves || this.#isServed !== serves) this.#options.downstream()?.servingChanged(this.#options.fragment)
    this.#isServed = serves
  }

  request(request: LinkRequest): void {
    if (!this.#loadControl.isWatching || !this.#loadControl.holds(request, messageOf(request))) this.#send(request)
  }

  #send(request: LinkRequest): void {
    if (this.#serverOf(request)?.request(request)) return
    this.#loadControl.dropped(request)
    request.refuse('unavailable')
  }

  /** Servers with one database serve every transaction, but the one that began it has it in memory. */
  #serverOf(request: LinkRequest): JavaServer | undefined {
    if (this.#raft) return this.#raft.leader ?? undefined
    const [only] = this.#servers
    if (this.#servers.length === 1) return only
    const home = typeOf(request) === GlobalBegin.code ? null : this.#prefixes.get(prefixOf(xidOf(request)))
    if (home?.isUp) return home
    const up = this.#servers.filter(({ isUp }) => isUp)
    const answering = up.filter(({ isSilent }) => !isSilent)
    const candidates = answering.length > 0 ? answering : up
    return candidates[this.#turn++ % candidates.length]
  }

  #answered(server: JavaServer, request: LinkRequest, result: AnyResult, body: Buffer): void {
    const type = typeOf(request)
    const { xid = '', branchId } = result
    if (this.#raft && isNotLeader(result, server.version)) {
      this.#raft.refused(server)
      // A leader that is replaced while it registers a branch says the same, and its successor may know the branch.
      return request.refuse(type === BranchRegister.code ? 'uncertain' : 'unavailable')
    }
    this.#raft?.confirmed(server)
    if (this.#loadControl.isWatching || isConflict(result, server.version))
      this.#loadControl.answered(request, messageOf(request), result, server.version)
    if (succeeded(body)) {
      if (type === GlobalCommit.code && result.globalStatus === Status.TimeoutRollbacking)
        return void this.#checkTimeout(request, Buffer.from(body))
      if (type === GlobalBegin.code) this.#remember(xid, server)
      // For a remote action, the server chooses the application, and calls that one's connection.
      if (type === BranchRegister.code && !request.isRemoteAction)
        this.#clientIds.set(branchId!, request.client.clientId)
      if (result.globalStatus !== undefined) body = this.#withOutcome(request, type, xidOf(request), body)
    }
    request.answer(answerFor(request, result, body, server.version))
  }

  /** Completes a result that has a status, and calls `onEnded` if it then names an outcome. */
  #withOutcome({ client }: LinkRequest, type: number, xid: string, body: Buffer): Buffer {
    const completed = endsTransaction(type) ? this.#outcomes.complete(type, xid, body, client.version) : body
    const outcome = outcomeOf(completed.at(-1)!)
    if (outcome === 'committed' || outcome === 'rolled-back') this.onEnded(xid)
    return completed
  }

  /**
   * Past the timeout, a server answers every commit with TimeoutRollbacking, even if an earlier attempt of the client
   * or of this gateway has committed. So the real status is asked for. If our own attempt may still be running there, a
   * rollback asks: it waits for that decision, and undoes no commit.
   */
  async #checkTimeout(commit: LinkRequest, body: Buffer): Promise<void> {
    const xid = xidOf(commit)
    const type = commit.isRetry ? GlobalRollback.code : GlobalStatus.code
    const result = await ask<AnyResult>(this, { type, xid, extraData: '' }, {})
    if (typeof result === 'string') return commit.refuse('lost')
    body[body.length - 1] = statusFor(statusAfterTimeout(result), commit.client.version)
    commit.answer(this.#withOutcome(commit, GlobalCommit.code, xid, body))
  }

  /**
   * Carries out a phase-two call of the server. If no client can, the server is told at once, and tries again later.
   */
  #called(server: JavaServer, connection: JavaConnection, id: number, call: JavaCall): void {
    const { xid, branchId, branchType, resourceId, applicationData } = call
    const kind = call.type === BranchCommit.code ? 'commit' : 'rollback'
    const answer = (branchStatus: number) =>
      connection.answer(id, { type: call.type + 1, resultCode: ResultCode.Success, xid, branchId, branchStatus })
    const downstream = this.#options.downstream()
    // A former leader would roll back what the new one has committed.
    if (!downstream || this.#raft?.excludes(server)) return void answer(RETRYABLE[kind])
    const clientId = this.#clientIds.get(branchId) ?? anyClientOf(connection.identity.applicationId)
    const anyApplication = branchType === BranchType.AT
    const branch = { xid, branchId, branchType, resourceId, applicationData }
    const done = (outcome: CallOutcome) => {
      const branchStatus = typeof outcome === 'number' ? outcome : RETRYABLE[kind]
      if (ENDED.has(branchStatus)) this.#clientIds.delete(branchId)
      this.#outcomes.answered(xid, branchStatus)
      return answer(branchStatus)
    }
    downstream.call({ ...branch, id, kind, clientId, anyApplication, timeout: CALL_MS, node: server.address }, done)
  }

  rmServes(client: Client, resources: readonly string[]): void {
    // Any server may drive phase two.
    for (const server of this.#servers) server.rmServes(client, resources)
  }

  rmDrops(client: Client, resources: readonly string[]): void {
    for (const server of this.#servers) server.rmDrops(client, resources)
  }

  clientGone(client: Client): void {
    for (const server of this.#servers) server.clientGone(client)
  }

  close(): void {
    this.#loadControl.stop()
    this.#raft?.close()
    for (const server of this.#servers) server.close()
  }
}

const RETRYABLE = {
  commit: BranchStatus.PhaseTwo_CommitFailed_Retryable,
  rollback: BranchStatus.PhaseTwo_RollbackFailed_Retryable
} as const
const ENDED: ReadonlySet<number> = new Set([BranchStatus.PhaseTwo_Committed, BranchStatus.PhaseTwo_Rollbacked])
