// Fragments whose answers a test decides, in virtual time.

import type { OtherGateway } from '../../../gateway/operations/clients.ts'
import { ClusterOperations } from '../../../gateway/operations/cluster-operations.ts'
import { Reader, Writer } from '../../../tc-core/base/bytes.ts'
import { OWN_DIALECT } from '../../../tc-core/base/fields.ts'
import type { LinkRequest, Refusal } from '../../../tc-core/link/contract.ts'
import type { ActionPlan, FragmentRequest, TransactionSummary } from '../../../tc-core/operator/operator.ts'
import { OperateResult, readBody, writeBody } from '../../../tc-core/wire/messages/index.ts'
import { TestClock } from '../../support/clock.ts'

/** A text is a refusal. `null`: no answer at all. */
type Answer = object | Refusal | null
export interface Asked {
  readonly fragment: number
  readonly request: FragmentRequest
  readonly key: bigint
  readonly isRetry: boolean
}

export class FakeFragments {
  readonly asked: Asked[] = []
  readonly operations: ClusterOperations
  readonly #clock = TestClock.automatic()
  readonly #answer: (asked: Asked) => Answer | { readonly message: object }
  readonly #count: number

  constructor(count: number, answer: FakeFragments['answer'], others: readonly OtherGateway[] = []) {
    this.#count = count
    this.#answer = answer
    this.operations = new ClusterOperations({
      upstream: this,
      runtime: this.#clock,
      ownClients: () => [],
      others: () => others
    })
  }

  get answer(): (asked: Asked) => Answer | { readonly message: object } {
    return this.#answer
  }

  exists(fragment: number): boolean {
    return fragment < this.#count
  }

  request(link: LinkRequest): void {
    const { json } = readBody(new Reader(link.bytes.subarray(0, link.end)), OWN_DIALECT) as unknown as { json: string }
    // A status query for an XID of an unknown fragment.
    if (json === undefined) return link.refuse('unavailable')
    const { fragment, idempotencyKey: key, isRetry } = link
    const asked = { fragment, request: JSON.parse(json) as FragmentRequest, key, isRetry }
    this.asked.push(asked)
    const answer = this.#answer(asked)
    if (answer === null) return
    if (typeof answer === 'string') return this.#clock.defer(() => link.refuse(answer))
    const message = 'message' in answer ? answer.message : { type: OperateResult.code, json: JSON.stringify(answer) }
    const writer = new Writer()
    writeBody(writer, message as { type: number }, OWN_DIALECT)
    this.#clock.defer(() => link.answer(writer.written))
  }

  /** What the fragments were asked, in order. */
  get asks(): string[] {
    return this.asked.map(({ request }) => request.ask)
  }
}

export function summary(xid: string, begun: number): TransactionSummary {
  return {
    xid,
    begun,
    application: 'shop',
    group: 'g',
    name: 'buy',
    status: 'Begin',
    stage: 'open',
    timeout: 60_000,
    ended: null,
    cause: null,
    branches: 0,
    attempts: 0,
    trouble: ''
  }
}

export function plan(more: Partial<ActionPlan> = {}): ActionPlan {
  const status = { before: 'Rollbacking', after: 'StopRollbackOrRollbackRetry' }
  return { xid: XID, refused: null, dangerous: false, status, branches: [], rows: [], rowCount: 0, ...more }
}

/** A transaction of fragment 1. */
export const XID = `127.0.0.1:8091:${(1n << 53n) + 5n}`
