// Reaches a service through whichever gateway it is connected to: the routes with which processes pass questions on.
import type { FastifyInstance } from 'fastify'
import { inquire } from '../../../gateway/clients/inquire.ts'
import { waitFor } from '../../../gateway/clients/service-questions.ts'
import { signedPost } from '../../../gateway/http/signed-post.ts'
import type { OtherGateway } from '../../../gateway/operations/clients.ts'
import { type Audit, failed } from '../../../tc-core/base/audit.ts'
import { object, type TypeOf, text } from '../../../tc-core/base/json-schema.ts'
import { systemRuntime } from '../../../tc-core/base/runtime.ts'
import { gatewayOf, isTransient } from '../../../tc-core/cluster/metadata/transient.ts'
import { type AsksServices, asQuestion, type Inquiry, type Question } from '../../../tc-core/wire/message-questions.ts'
import { withBody } from '../../http/body.ts'
import { actorOf, addressOf, callerOf } from '../../http/caller.ts'
import { needs } from '../../http/route-options.ts'
import { Refused, useValidation } from '../../http/validation.ts'

const ASK_PATH = '/api/v1/messages/ask'
const SERVICES_PATH = '/api/v1/messages/services'
/** The time for the way to another gateway and back (ms). */
const WAY_MS = 500

const ASK_BODY = object(
  { application: text('Who is asked'), question: { type: 'object', description: 'See message-questions.ts' } as const },
  'A question to the instances at this gateway',
  { instance: text('Only this one') }
)

export interface PassOnOptions {
  /** The gateway in this process. A node may have none. */
  readonly own: () => AsksServices | undefined
  readonly audit: Audit
}

export async function passOnRoutes(scope: FastifyInstance, { own, audit }: PassOnOptions): Promise<void> {
  useValidation(scope)
  const empty = { ...needs('admin'), ...withBody({ schema: object({}, 'An empty object'), bytes: 1024 }) }
  scope.post(SERVICES_PATH, empty, async () => (await own()?.applications()) ?? [])
  const options = { ...needs('admin'), ...withBody({ schema: ASK_BODY, bytes: 256 * 1024 }) }
  scope.post<{ Body: TypeOf<typeof ASK_BODY> }>(ASK_PATH, options, async (request): Promise<Inquiry> => {
    const { application, instance } = request.body
    const question = asQuestion(request.body.question)
    if (!question) throw new Refused(400, 'body/question is not known')
    const heard = (await own()?.ask(application, question, instance)) ?? { answers: [], hasSilent: false }
    // Usually an operator has called another gateway, which has audited the retry already. A gateway sends the key, and
    // no name. A caller with a name has come here directly, so nobody has audited its retry yet.
    if (question.ask === 'retry' && callerOf(request)?.name !== '') {
      const subject = [application, ...question.names, ...question.ids].join(', ')
      const isDone = heard.answers.some(({ retried }) => retried !== undefined)
      const outcome = isDone ? ({ result: 'done', reason: '' } as const) : failed('no instance has confirmed it', '')
      audit.record({ action: 'retry-messages', subject, who: actorOf(request), from: addressOf(request), ...outcome })
    }
    return heard
  })
}

/**
 * The other gateways. A peer is asked at its node, which other peers always reach, even if the peer serves no routes,
 * or is not listed as a gateway. A process of an older release refuses the routes, and so counts as silent.
 */
export function reachOthers(gateways: readonly OtherGateway[], nodes: readonly OtherGateway[]): AsksServices[] {
  const peers = nodes.filter(({ name }) => isTransient(name))
  const others = gateways.filter(({ name }) => !peers.some((peer) => gatewayOf(peer.name) === name))
  return [...peers, ...others].map(({ url, key, lacksApi }) => {
    const post = async <Result>(path: string, json: object, ms: number) => {
      if (lacksApi) throw new Error('it serves no API')
      return signedPost<Result>(url + path, json, key, ms)
    }
    return {
      applications: () => post(SERVICES_PATH, {}, WAY_MS),
      ask: (application, question, instance) =>
        post(ASK_PATH, { application, question, instance }, waitFor(question) + WAY_MS)
    }
  })
}

/** @param onHeard learns what each gateway has said */
export function askEverywhere(
  gateways: readonly AsksServices[],
  application: string,
  question: Question,
  onHeard?: (gateway: AsksServices, heard: Inquiry) => void
): Promise<Inquiry> {
  const sources = gateways.map((gateway) => async () => {
    const heard = await gateway.ask(application, question)
    onHeard?.(gateway, heard)
    return heard
  })
  return inquire(systemRuntime, waitFor(question) + WAY_MS, question, sources)
}
