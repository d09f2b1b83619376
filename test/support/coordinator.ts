// A node under the control of a test, which sends requests like a gateway and receives the phase-two calls.

import { Reader, Writer } from '../../tc-core/base/bytes.ts'
import type { BranchCall, CallOutcome, Client, LinkRequest, Refusal } from '../../tc-core/link/contract.ts'
import { SingleNode, type SingleNodeOptions } from '../../tc-core/node/single-node.ts'
import type { Storage } from '../../tc-core/storage/common/port.ts'
import { readBody, writeBody } from '../../tc-core/wire/messages/index.ts'
import { clientOf } from '../tc-core/core/harness.ts'
import { recordingLog } from './log.ts'

export interface Message {
  readonly type: number
  readonly [field: string]: any
}

const DIALECT = { version: 1, shortMsg: false } as const
let lastId = 0

export class NodeHarness {
  readonly node: SingleNode
  readonly log = recordingLog()
  readonly calls: { call: BranchCall; done: (outcome: CallOutcome) => unknown }[] = []
  readonly serving: boolean[] = []

  constructor(options: Partial<SingleNodeOptions> & { storage: Storage }) {
    this.node = new SingleNode({ cluster: 'test', name: 'n1', fragments: 1, logger: this.log, ...options })
    this.node.downstream = {
      call: (call, done) => void this.calls.push({ call, done }),
      applicationsOffering: () => [],
      servingChanged: (fragment) => void this.serving.push(this.node.serves(fragment)),
      fragmentsChanged: () => {}
    }
  }

  /** The answer, or the reason why there is none. */
  request(
    message: Message,
    more: { client?: Client; xid?: string; fragment?: number; trace?: string; waited?: number } = {}
  ): Promise<Message | Refusal> {
    const { client = clientOf('2.6.0'), xid = `127.0.0.1:8091:${++lastId}`, fragment = 0, trace, waited } = more
    const w = new Writer()
    writeBody(w, message, DIALECT)
    return this.raw(Buffer.from(w.written), client, xid, fragment, trace, waited)
  }

  raw(
    bytes: Buffer,
    client = clientOf('2.6.0'),
    xid = `127.0.0.1:8091:${++lastId}`,
    fragment = 0,
    trace = '',
    waited = 0
  ): Promise<Message | Refusal> {
    return new Promise((resolve) => {
      const request: LinkRequest = {
        client,
        fragment,
        dialect: DIALECT,
        codec: 1,
        bytes,
        start: 0,
        end: bytes.length,
        proposed: xid,
        idempotencyKey: 0n,
        isRetry: false,
        waited,
        trace,
        keep: () => {},
        answer: (body) => resolve(readBody(new Reader(Buffer.from(body)), DIALECT) as unknown as Message),
        refuse: resolve
      }
      this.node.request(request)
    })
  }

  async begin(timeout = 60_000): Promise<string> {
    const answer = (await this.request({ type: 1, timeout, transactionName: 'tx' })) as Message
    if (answer.resultCode !== 1) throw new Error(answer.msg)
    return answer.xid as string
  }

  async status(xid: string): Promise<number> {
    return ((await this.request({ type: 15, xid, extraData: '' })) as Message).globalStatus as number
  }

  /** The outcome of a transaction. Its status is only Finished then, but a repeated decision is answered with the outcome. */
  async outcome(xid: string): Promise<number> {
    return ((await this.request({ type: 9, xid, extraData: '' })) as Message).globalStatus as number
  }
}
