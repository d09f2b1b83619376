// One fragment whose memory and messages from other fragments the test controls.
import { DEFAULT_LIMITS } from '../../../../tc-core/base/limits.ts'
import { Fragment } from '../../../../tc-core/core/fragment.ts'
import type { Input } from '../../../../tc-core/core/model/inputs.ts'
import { type HomeMessage, LockRows } from '../../../../tc-core/core/model/lock-messages.ts'
import { State } from '../../../../tc-core/core/state/state.ts'
import { Outputs } from '../../../../tc-core/core/step/outputs.ts'
import { DEFAULT_SETTINGS, type Settings } from '../../../../tc-core/core/step/settings.ts'
import { BranchType } from '../../../../tc-core/wire/messages/codes.ts'
import { BranchRegister, GlobalBegin } from '../../../../tc-core/wire/messages/index.ts'
import { type Answer, clientOf } from '../harness.ts'

const CLIENT = clientOf('2.0.0')

export const answerIn = ({ replies }: Outputs): Answer => replies[0]!.message as Answer
export const sentIn = ({ sends }: Outputs): HomeMessage[] => sends.map(({ message }) => message)

export class LoneFragment {
  readonly memory = {
    isShort: false,
    isHalfFull: false,
    roomBytes: Number.POSITIVE_INFINITY,
    hasRoomFor: (): boolean => true
  }
  readonly state = new State(0, DEFAULT_LIMITS)
  readonly fragment: Fragment
  #now = 1
  #id = 0

  constructor(settings: Partial<Settings> = {}) {
    this.fragment = new Fragment(this.state, { ...DEFAULT_SETTINGS, limits: DEFAULT_LIMITS, ...settings }, this.memory)
    this.fragment.lead(this.#now, 1)
  }

  step(input: Input): Outputs {
    const out = new Outputs()
    this.fragment.step(this.#now, input, out)
    return out
  }

  tickAfter(ms: number): Outputs {
    this.#now += ms
    return this.step({ kind: 'tick' })
  }

  ask(message: { type: number; [field: string]: unknown }, idempotencyKey = 0n): Outputs {
    const proposed = `127.0.0.1:8091:${++this.#id}`
    return this.step({ kind: 'request', request: { client: CLIENT, message, proposed, idempotencyKey } })
  }

  begin(timeout = 60_000): string {
    return answerIn(this.ask({ type: GlobalBegin.code, timeout, transactionName: 'tx' })).xid!
  }

  /** @param more replaces fields of the request */
  register(xid: string, lockKey: string, more: object = {}, idempotencyKey = 0n): Outputs {
    const branch = { xid, branchType: BranchType.AT, resourceId: 'r', lockKey, applicationData: '' }
    return this.ask({ type: BranchRegister.code, ...branch, ...more }, idempotencyKey)
  }

  /** Takes a message of fragment 1. */
  hear(message: HomeMessage): Outputs {
    return this.step({ kind: 'home-message', from: 1, term: 1, message })
  }

  lockForGuest(lockKey: string): Outputs {
    const branch = { xid: 'guest:1:1', branchId: 1n, resourceId: 'r', lockKey }
    return this.hear({ type: LockRows.code, term: 1, round: 1, layout: 0, mayWait: false, ...branch })
  }
}
