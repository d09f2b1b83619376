// Asks the leaders of fragments what operators want to know or do. A question takes the same way as a client's request, but the gateway itself sends it.
import { Reader, Writer } from '../../tc-core/base/bytes.ts'
import { errorText } from '../../tc-core/base/errors.ts'
import type { Clock, Runtime } from '../../tc-core/base/runtime.ts'
import type { MessageOf } from '../../tc-core/base/schema.ts'
import type { Refusal, Upstream } from '../../tc-core/link/contract.ts'
import { GATEWAY_CLIENT } from '../../tc-core/link/gateway-client.ts'
import { LINK_DIALECT } from '../../tc-core/link/link-frames.ts'
import type { FragmentAnswers, FragmentRequest } from '../../tc-core/link/operator.ts'
import { Codec } from '../../tc-core/wire/messages/codes.ts'
import {
  type GlobalStatusResult,
  Operate,
  OperateResult,
  readBody,
  writeBody
} from '../../tc-core/wire/messages/index.ts'
import { allFragments } from '../routing/route.ts'
import { NotAnswered } from './not-answered.ts'

/** How long one fragment may take to answer (ms): a new leader is usually found in this time. */
export const ONE_MS = 5_000
/** The same when all are asked. Somebody waits for the answers of the others. */
export const ALL_MS = 2_000
/** Pause before a question is repeated (ms). */
const PAUSE_MS = 50
/** What nodes say that do not know the question: released versions, and the first ones that can read it. */
const UNKNOWN = [errorText('SEATA_BODY_UNREADABLE', ''), errorText('SEATA_NOT_A_REQUEST', Operate.code)]

const NO_NODE = 'this gateway has not reached any node yet'

type Ask = FragmentRequest['ask']
type RequestOf<A extends Ask> = Extract<FragmentRequest, { ask: A }>

/** `late`: there is no answer yet. */
type Result = { readonly answer: object } | { readonly refusal: Refusal | 'late' }

export interface Everywhere<Answer> {
  readonly answers: readonly Answer[]
  /** The fragments that did not answer, and why, each reason once. */
  readonly unavailable: readonly number[]
  readonly reasons?: readonly string[]
}

export interface QuestionsOptions {
  readonly upstream: Pick<Upstream, 'request' | 'exists'>
  readonly runtime: Clock & Pick<Runtime, 'id'>
  /** False if there are only Java servers. */
  readonly hasNodes?: boolean
}

export class Questions {
  readonly #options: QuestionsOptions

  constructor(options: QuestionsOptions) {
    this.#options = options
  }

  /** The fragments of our own nodes. Throws if none is known yet. */
  get fragments(): readonly number[] {
    const { upstream, hasNodes = true } = this.#options
    const all = allFragments(upstream)
    if (all.length === 0 && hasNodes) throw new NotAnswered('unavailable', NO_NODE)
    return all
  }

  /** Rejects with NotAnswered. Repeats the question while the fragment has no leader. */
  async ask<A extends Ask>(fragment: number, request: RequestOf<A>, ms = ONE_MS): Promise<FragmentAnswers[A]> {
    const { runtime } = this.#options
    const until = runtime.steady() + ms
    for (;;) {
      const result = await this.#send(fragment, request, { ms: Math.max(0, until - runtime.steady()) })
      if ('answer' in result) return result.answer as FragmentAnswers[A]
      if (result.refusal === 'late' || runtime.steady() + PAUSE_MS >= until) throw noAnswer(fragment, result.refusal)
      await runtime.sleep(PAUSE_MS)
    }
  }

  /** Rejects with the first reason if no fragment answers. */
  async askAll<A extends Ask>(request: RequestOf<A>): Promise<Everywhere<FragmentAnswers[A]>> {
    const { fragments } = this
    const results = await Promise.allSettled(fragments.map((fragment) => this.ask<A>(fragment, request, ALL_MS)))
    const answers = results.flatMap((result) => (result.status === 'fulfilled' ? [result.value] : []))
    const failures = results.flatMap(({ status }, i) => (status === 'rejected' ? [i] : []))
    const errors = failures.map((i) => (results[i] as PromiseRejectedResult).reason as Error)
    if (answers.length === 0 && errors[0]) throw errors[0]
    const reasons = [...new Set(errors.map(({ message }) => message))]
    return { answers, unavailable: failures, ...(reasons.length > 0 && { reasons }) }
  }

  /**
   * Asks once. `unavailable`: the request was not carried out. `lost`: the leader was replaced, and may have carried it out. `late`: it may still do so.
   * @param key stays the same when the request is repeated
   */
  async askOnce<A extends Ask>(
    fragment: number,
    request: RequestOf<A>,
    repeated: { readonly key: bigint; readonly isRetry: boolean }
  ): Promise<FragmentAnswers[A] | 'lost' | 'late' | 'unavailable'> {
    const result = await this.#send(fragment, request, { ms: ONE_MS, ...repeated })
    if ('answer' in result) return result.answer as FragmentAnswers[A]
    const { refusal } = result
    return refusal === 'unavailable' || refusal === 'late' ? refusal : 'lost'
  }

  newKey(): bigint {
    return this.#options.runtime.id()
  }

  #send(
    fragment: number,
    request: FragmentRequest,
    { ms, key = this.newKey(), isRetry = false }: { ms: number; key?: bigint; isRetry?: boolean }
  ): Promise<Result> {
    const writer = new Writer(1024)
    writeBody(writer, { type: Operate.code, json: JSON.stringify(request) } as { type: number }, LINK_DIALECT)
    return new Promise((resolve, reject) => {
      const stop = this.#options.runtime.timer(ms, () => resolve({ refusal: 'late' }))
      this.#options.upstream.request({
        client: GATEWAY_CLIENT,
        fragment,
        dialect: LINK_DIALECT,
        codec: Codec.Seata,
        bytes: writer.bytes,
        start: 0,
        end: writer.pos,
        proposed: '',
        idempotencyKey: key,
        isRetry,
        waited: 0,
        keep() {},
        answer: (body) => {
          stop()
          try {
            resolve({ answer: answerIn(body, fragment) })
          } catch (error) {
            reject(error)
          }
        },
        refuse: (refusal) => {
          stop()
          resolve({ refusal })
        }
      })
    })
  }
}

function answerIn(body: Buffer, fragment: number): object {
  const message = readBody(new Reader(body), LINK_DIALECT) as MessageOf<
    typeof OperateResult | typeof GlobalStatusResult
  >
  if (message.type === OperateResult.code) {
    const answer = JSON.parse(message.json) as { error?: string }
    if (answer.error === undefined) return answer
    throw new NotAnswered('unavailable', `fragment ${fragment}: ${answer.error}`)
  }
  const { msg } = message
  if (UNKNOWN.some((text) => msg.includes(text)))
    throw new NotAnswered('too-old', `the node that leads fragment ${fragment} has an earlier version: upgrade it`)
  throw new NotAnswered('unavailable', `fragment ${fragment}: ${msg}`)
}

function noAnswer(fragment: number, refusal: Refusal | 'late'): NotAnswered {
  if (refusal === 'late') return new NotAnswered('late', `fragment ${fragment} did not answer in time`)
  return new NotAnswered('unavailable', `fragment ${fragment} has no leader`)
}
