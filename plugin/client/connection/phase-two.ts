// Passes the coordinator's phase-two calls to the resources, and answers every one of them.
import { AsyncLocalStorage } from 'node:async_hooks'
import { RecentMap } from '../../../tc-core/base/collections.ts'
import { RateLimited } from '../../../tc-core/base/logger.ts'
import type { Clock } from '../../../tc-core/base/runtime.ts'
import type { AnyMessage, MessageOf } from '../../../tc-core/base/schema.ts'
import { parseTraceparent } from '../../../tc-core/base/traceparent.ts'
import { BranchStatus, ResultCode } from '../../../tc-core/wire/messages/codes.ts'
import { BranchCommit, BranchRollback } from '../../../tc-core/wire/messages/index.ts'
import { NOT_YET } from '../../../tc-core/wire/own-client.ts'
import type { Outcome } from '../common/errors.ts'
import type { Settings } from '../common/options.ts'
import { messageOf } from '../common/reasons.ts'
import { Running } from '../common/running.ts'
import { type Attempt, BranchTrace } from './branch-trace.ts'
import type { Connection } from './connection.ts'
import type { PhaseTwoResult, Resource } from './resource.ts'

type Call = MessageOf<typeof BranchCommit | typeof BranchRollback>

const TRACED_BRANCHES = 10_000
const REMEMBERED_OUTCOMES = 10_000

const STATUSES = {
  commit: {
    done: BranchStatus.PhaseTwo_Committed,
    again: BranchStatus.PhaseTwo_CommitFailed_Retryable,
    needsOperator: BranchStatus.PhaseTwo_CommitFailed_Unretryable
  },
  rollback: {
    done: BranchStatus.PhaseTwo_Rollbacked,
    again: BranchStatus.PhaseTwo_RollbackFailed_Retryable,
    needsOperator: BranchStatus.PhaseTwo_RollbackFailed_Unretryable
  }
} as const

/** Where the answer to a running handler goes. */
interface Caller {
  connection: Connection
  id: number
}

export class PhaseTwo {
  readonly #resources: ReadonlyMap<string, Resource>
  readonly #settings: Settings
  readonly #clock: Clock
  /** The running handlers, by direction, branch and XID. */
  readonly #running = new Running<string, Caller>()
  /**
   * A socket inherits the async context of the code that caused it to be opened. Handlers instead get the context in
   * which the client was created, which has no transaction.
   */
  readonly #outside = AsyncLocalStorage.snapshot()
  readonly #logLimits = new Map<string, RateLimited>()
  /** By branch id. */
  readonly #traces = new RecentMap<bigint, BranchTrace>(TRACED_BRANCHES)
  readonly #outcomes = new RecentMap<string, Outcome>(REMEMBERED_OUTCOMES)

  constructor(resources: ReadonlyMap<string, Resource>, settings: Settings, clock: Clock) {
    this.#resources = resources
    this.#settings = settings
    this.#clock = clock
  }

  readonly called = (connection: Connection, id: number, message: AnyMessage): void => {
    // The only other request, UndoLogDelete, expects no answer.
    if (message.type !== BranchCommit.code && message.type !== BranchRollback.code) return
    const call = message as Call
    this.#outcomes.set(call.xid, call.type === BranchCommit.code ? 'committed' : 'rolledBack')
    const caller = { connection, id }
    const resource = this.#resources.get(call.resourceId)
    const key = `${call.type} ${call.branchId} ${call.xid}`
    const earlier = this.#running.get(key)
    if (earlier) {
      // The coordinator has given up the earlier call, so the result goes to this one.
      answer(earlier, call, 'again', `${NOT_YET}its handler is still running`)
      Object.assign(earlier, caller)
    } else if (!resource?.branchTypes.includes(call.branchType)) {
      this.#log('error', about(call), 'phase two is postponed, because this process has no such resource')
      answer(caller, call, 'again', 'this process has no such resource')
    } else if (this.#running.size >= this.#settings.maxPhaseTwo) {
      this.#log('warn', about(call), 'phase two is postponed, because too many handlers are running (maxPhaseTwo)')
      answer(caller, call, 'again', `${NOT_YET}too many handlers are running (maxPhaseTwo)`)
    } else {
      this.#running.set(key, caller)
      void this.#outside(() => this.#run(resource, call, key))
    }
  }

  /** The outcome for which the coordinator has recently called this process. */
  calledFor(xid: string): Outcome {
    return this.#outcomes.get(xid) ?? 'unknown'
  }

  /** Remembers the trace of a branch's registration, in case its phase two comes to this process. */
  trace(branchId: bigint, traceparent: string): void {
    const parent = parseTraceparent(traceparent)
    if (parent) this.#traces.set(branchId, new BranchTrace(parent))
  }

  readonly unreadable = (err: unknown): void => this.#log('error', { err }, 'a call of the coordinator cannot be read')

  async #run(resource: Resource, call: Call, key: string): Promise<void> {
    const handle = (traceparent: string) => this.#handle(resource, call, traceparent)
    const trace = this.#traces.get(call.branchId)
    const { result, why, isNotYet } = await (trace?.run(
      `seata.client.${directionOf(call)}`,
      attributesOf(call),
      handle
    ) ?? handle(''))
    if (trace && result !== 'again') this.#traces.delete(call.branchId)
    answer(this.#running.get(key)!, call, result, result === 'done' ? '' : (isNotYet ? NOT_YET : '') + messageOf(why))
    this.#running.delete(key)
  }

  async #handle(resource: Resource, call: Call, traceparent: string): Promise<Attempt> {
    const direction = directionOf(call)
    let result: PhaseTwoResult = 'again'
    let why: unknown
    let isNotYet = false
    try {
      result = await resource[direction](call, traceparent, (given) => (why = given))
      isNotYet = result === 'again'
    } catch (err) {
      why = err
      this.#log('warn', { ...about(call), err }, `the ${direction} of a branch failed, and will be repeated`)
    }
    return { result, status: STATUSES[direction][result], why, isNotYet }
  }

  /** Resolves as soon as no handler is running. */
  idle(): Promise<void> {
    return this.#running.ended()
  }

  /** The coordinator repeats each call every second, so each text has a rate limit. */
  #log(level: 'warn' | 'error', fields: object, text: string): void {
    let limit = this.#logLimits.get(text)
    if (!limit) this.#logLimits.set(text, (limit = new RateLimited()))
    limit.pass(this.#clock.steady(), (held) => this.#settings.log[level]({ ...fields, held }, text))
  }
}

function directionOf({ type }: Call): 'commit' | 'rollback' {
  return type === BranchCommit.code ? 'commit' : 'rollback'
}

function answer({ connection, id }: Caller, call: Call, result: PhaseTwoResult, msg: string): void {
  const { type, xid, branchId } = call
  const statuses = STATUSES[directionOf(call)]
  const branchStatus = statuses[result] ?? statuses.again
  // Only a failed result has a message. Coordinators decide by the status alone.
  const resultCode = msg === '' ? ResultCode.Success : ResultCode.Failed
  const message = { type: type + 1, resultCode, msg, xid, branchId, branchStatus }
  connection.answer(id, message)
}

function about({ xid, branchId, resourceId }: Call): object {
  return { xid, branchId: String(branchId), resourceId }
}

function attributesOf({ type, xid, branchId, resourceId }: Call): Record<string, string> {
  const rpc = {
    'rpc.system.name': 'seata',
    'rpc.method': `seata.RM/Branch${type === BranchCommit.code ? 'Commit' : 'Rollback'}`
  }
  return { ...rpc, 'seata.xid': xid, 'seata.branch.id': String(branchId), 'seata.resource.id': resourceId }
}
