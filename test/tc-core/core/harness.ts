// Drives a fragment by hand. Time moves only when the test says so, and the test answers the calls. A second replica follows the encoded effects,
// so every test also shows that replay gives the same state.

import { Writer } from '../../../tc-core/base/bytes.ts'
import { DEFAULT_LIMITS, type Limits } from '../../../tc-core/base/limits.ts'
import type { AnyMessage } from '../../../tc-core/base/schema.ts'
import { Fragment } from '../../../tc-core/core/fragment.ts'
import { type Effect, HoldChanged, writeEffect } from '../../../tc-core/core/model/effects.ts'
import type { Input } from '../../../tc-core/core/model/inputs.ts'
import { type MemoryBudget, UNLIMITED } from '../../../tc-core/core/model/memory-budget.ts'
import type { Release } from '../../../tc-core/core/model/release.ts'
import { Snapshot } from '../../../tc-core/core/snapshot/snapshot.ts'
import { State } from '../../../tc-core/core/state/state.ts'
import { Outputs } from '../../../tc-core/core/step/outputs.ts'
import { DEFAULT_SETTINGS, type Settings } from '../../../tc-core/core/step/settings.ts'
import type { BranchCall, Client } from '../../../tc-core/link/contract.ts'
import type { Action, ActionName, ActionPlan, FragmentRequest } from '../../../tc-core/operator/operator.ts'
import { BranchType, GlobalStatus } from '../../../tc-core/wire/messages/codes.ts'
import { parseVersion } from '../../../tc-core/wire/messages/version.ts'
import { readEffects, restore, stateHash } from '../../support/state.ts'

export interface Answer extends AnyMessage {
  readonly resultCode: number
  readonly msg?: string
  readonly transactionExceptionCode?: number
  readonly globalStatus?: number
  readonly xid?: string
  readonly branchId?: bigint
  readonly lockable?: boolean
  readonly json?: string
  readonly release: Release
}

export interface HarnessOptions extends Partial<Omit<Settings, 'limits'>> {
  readonly limits?: Partial<Limits>
  readonly version?: string
  readonly packed?: boolean
}

const FEW_OBJECTS = 200

export class Harness {
  now = 1_800_000_000_000
  fragment: Fragment
  readonly #settings: Settings
  readonly #follower: State
  /** Unanswered calls, in order. */
  readonly calls: (BranchCall & { release: Release })[] = []
  /** Replies that no helper has returned: their requests were answered later. */
  readonly late: Answer[] = []
  readonly notes: string[] = []
  /** The effects of the last step. */
  effects: readonly Effect[] = []
  client: Client
  /** The applications that are connected with any resource. */
  offering: readonly string[] = []
  readonly memory: { -readonly [K in keyof MemoryBudget]: MemoryBudget[K] } = { ...UNLIMITED }
  #id = 0
  /** Sessions and lock owners are packed after each step. */
  readonly #isPacked: boolean

  constructor(options: HarnessOptions = {}) {
    const { limits, version = '2.6.0', packed = process.env.PACKED !== '0', ...settings } = options
    this.#isPacked = packed
    this.#settings = { ...DEFAULT_SETTINGS, ...settings, limits: { ...DEFAULT_LIMITS, ...limits } }
    const state = new State(0, this.#settings.limits)
    state.led()
    this.#follower = new State(0, this.#settings.limits)
    this.#follower.led()
    this.fragment = this.#fragmentOf(state)
    this.fragment.lead(this.now)
    this.client = clientOf(version)
  }

  #fragmentOf(state: State): Fragment {
    return new Fragment(state, this.#settings, this.memory, { applicationsOffering: () => this.offering })
  }

  get state(): State {
    return this.fragment.state
  }

  /** Takes one step and returns its replies. */
  step(input: Input): Answer[] {
    const out = new Outputs()
    this.fragment.step(this.now, input, out)
    this.effects = out.effects
    const w = new Writer()
    for (const effect of out.effects) writeEffect(w, effect)
    readEffects(Buffer.from(w.written), (effect) => this.#follower.apply(effect))
    if (this.#isPacked) this.#pack()
    for (const { call, release } of out.calls) this.calls.push({ ...call, release })
    this.notes.push(...out.notes.flatMap((note) => ('text' in note ? note.text : [])))
    return out.replies.map(({ message, release }) => ({ ...(message as Answer), release }))
  }

  /** Looking at thousands that cannot be packed after each step would take minutes, so many are packed a few at a time. */
  #pack(): void {
    if (this.state.objects <= FEW_OBJECTS) packAll(this.state)
    else this.state.packIdle(FEW_OBJECTS)
  }

  /** Sends a request and returns its reply; undefined if that comes later (see `late`). */
  request(message: { type: number; [field: string]: unknown }, client = this.client): Answer | undefined {
    const proposed = `127.0.0.1:8091:${++this.#id}`
    const answers = this.step({ kind: 'request', request: { client, message, proposed } })
    const [first, ...rest] = answers
    this.late.push(...rest)
    return first
  }

  begin(timeout = 60_000, transactionName = 'tx'): string {
    return this.request({ type: 1, timeout, transactionName })!.xid!
  }

  register(
    xid: string,
    branchType: number,
    more: { resourceId?: string; lockKey?: string; applicationData?: string; clientId?: string } = {}
  ): Answer {
    const { resourceId = 'r', lockKey = '', applicationData = '', clientId } = more
    const client = clientId === undefined ? this.client : { ...this.client, clientId }
    return this.request({ type: 11, xid, branchType, resourceId, lockKey, applicationData }, client)!
  }

  /** Registers an AT branch, which must get its rows. */
  at(xid: string, lockKey: string, resourceId = 'r'): bigint {
    const answer = this.register(xid, BranchType.AT, { resourceId, lockKey })
    if (answer.resultCode !== 1) throw new Error(answer.msg)
    return answer.branchId!
  }

  tcc(xid: string, resourceId = 'r'): bigint {
    return this.register(xid, BranchType.TCC, { resourceId }).branchId!
  }

  report(xid: string, branchId: bigint, branchStatus: number, applicationData = ''): Answer {
    return this.request({ type: 13, xid, branchId, branchStatus, resourceId: '', applicationData, branchType: 0 })!
  }

  commit(xid: string): Answer | undefined {
    return this.request({ type: 7, xid, extraData: '' })
  }

  rollback(xid: string): Answer | undefined {
    return this.request({ type: 9, xid, extraData: '' })
  }

  status(xid: string): number {
    return this.request({ type: 15, xid, extraData: '' })!.globalStatus!
  }

  /** The current or final status of a transaction. A status request would only return Finished for one that has ended. */
  outcome(xid: string): number {
    return this.state.live(xid)?.status ?? (this.state.outcome(xid) || GlobalStatus.Finished)
  }

  globalReport(xid: string, globalStatus: number): number {
    return this.request({ type: 17, xid, extraData: '', globalStatus })!.globalStatus!
  }

  lockable(xid: string, lockKey: string, resourceId = 'r', branchType: number = BranchType.AT): boolean {
    return this.request({ type: 21, xid, branchType, resourceId, lockKey, applicationData: '' })!.lockable!
  }

  /** What an operator's action would do. */
  plan(action: ActionName, xid: string, more: Partial<Action> = {}): ActionPlan {
    return this.#operate({ ask: 'plan', action: { action, xid, ...more } })
  }

  /** Carries out an operator's action. */
  act(action: ActionName, xid: string, more: Partial<Action> = {}): ActionPlan {
    return this.#operate({ ask: 'act', action: { action, xid, ...more }, actor: { by: 'ann', reason: 'a test' } })
  }

  /** Does what `restore` does, and starts a new leader. */
  hold(since = this.now): void {
    for (const state of [this.state, this.#follower])
      state.apply({ type: HoldChanged.code, xid: '', isOn: true, since })
    this.restart()
  }

  /** Returns the number of transactions that keep the hold from ending. */
  endHold(): number {
    return this.#operate<{ undecided: number }>({ ask: 'end-hold', actor: { by: 'ann', reason: 'a test' } }).undecided
  }

  #operate<Result = ActionPlan>(request: FragmentRequest): Result {
    const message = { type: 1001, json: JSON.stringify(request) }
    const answers = this.step({ kind: 'request', request: { client: this.client, message } })
    // TMs that waited for the end of phase two get their answers first.
    const answer = answers.splice(
      answers.findIndex(({ type }) => type === 1002),
      1
    )
    this.late.push(...answers)
    return JSON.parse(answer[0]!.json!)
  }

  /** Answers the oldest call and returns the replies that follow. */
  answer(branchStatus: number): Answer[] {
    const call = this.calls.shift()
    if (!call) throw new Error('no call is waiting')
    return this.step({ kind: 'answered', call: call.id, branchStatus })
  }

  fail(reason: 'not-connected' | 'no-answer'): Answer[] {
    const call = this.calls.shift()
    if (!call) throw new Error('no call is waiting')
    return this.step({ kind: 'failed', call: call.id, reason })
  }

  /** Lets time pass. */
  pass(ms: number): Answer[] {
    const until = this.now + ms
    const answers: Answer[] = []
    while (this.fragment.timers.next <= until) {
      this.now = Math.max(this.now, this.fragment.timers.next)
      answers.push(...this.step({ kind: 'tick' }))
    }
    this.now = until
    return answers
  }

  /** Replaces the leader. The new one has what the log has. */
  restart(): void {
    const chunks: Buffer[] = []
    const snapshot = new Snapshot(this.state)
    for (let chunk = snapshot.next(); chunk; chunk = snapshot.next()) chunks.push(chunk)
    const state = new State(0, this.#settings.limits)
    restore(state, chunks)
    state.led()
    this.#follower.led()
    this.calls.length = 0
    this.fragment = this.#fragmentOf(state)
    this.fragment.lead(this.now)
    this.pass(0)
  }

  /** Whether the leader and the replica that follows its effects have the same state. */
  get agrees(): boolean {
    return stateHash(this.state) === stateHash(this.#follower)
  }

  /** Whether nothing is left: no session, no lock, no call. */
  get atRest(): boolean {
    return this.state.sessions.size === 0 && this.state.locks.count === 0 && this.fragment.calls.size === 0
  }
}

/** Packs everything that can be packed. */
export function packAll(state: State): void {
  // The first round only finds out what is idle.
  for (let rounds = 2; rounds > 0;) if (state.packIdle(Number.POSITIVE_INFINITY)) rounds--
}

export function clientOf(version: string, applicationId = 'app'): Client {
  return {
    applicationId,
    transactionServiceGroup: 'default_tx_group',
    clientId: `${applicationId}:10.0.0.1:5000`,
    version: parseVersion(version)
  }
}
