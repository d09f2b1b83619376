// The routes with which operators see the messages of a transaction, and retry failed ones.
import type { FastifyInstance } from 'fastify'
import { object, type TypeOf, text } from '../../../tc-core/base/json-schema.ts'
import { type AsksServices, MAX_ID } from '../../../tc-core/wire/message-questions.ts'
import type { RouteRecorders } from '../../backend/change.ts'
import { actorOf, addressOf } from '../../http/caller.ts'
import { about, needs } from '../../http/route-options.ts'
import { Refused, useValidation } from '../../http/validation.ts'
import type { Operator } from '../actions/operator.ts'
import { actionOptions, RETRY_MESSAGES_BODY, XID_PARAM } from '../api/inputs.ts'
import { listMessages } from './list.ts'
import { retryMessages } from './retry.ts'
import { MESSAGES, RETRIED } from './views.ts'

const QUERY = object({}, 'Which messages', {
  seen: text('The ids of chained messages, separated by commas. These are listed even if they have been sent')
})

export interface MessageRoutesOptions extends RouteRecorders {
  readonly operations: Operator
  /** This gateway, and then the others. */
  readonly gateways: () => readonly AsksServices[]
}

export async function messageRoutes(scope: FastifyInstance, options: MessageRoutesOptions): Promise<void> {
  const { operations, gateways } = options
  useValidation(scope)
  const list = {
    ...about('Asks the services what has become of the messages of a transaction', MESSAGES),
    params: XID_PARAM,
    querystring: QUERY
  }
  scope.get<{ Params: { xid: string }; Querystring: TypeOf<typeof QUERY> }>(
    '/api/v1/transactions/:xid/messages',
    { ...needs('viewer'), schema: list },
    async ({ params, query }) => {
      const transaction = await operations.transaction(params.xid)
      const { xid } = transaction ?? params
      // The coordinator may have forgotten the transaction while its messages are still unsent. The services can then
      // be asked only with a whole XID, because their rows do not have its number alone.
      if (!xid.includes(':') || xid.length > MAX_ID)
        throw new Refused(404, `there is no transaction ${xid}, and none is remembered`)
      return listMessages(gateways(), { xid, transaction, seen: query.seen?.split(',') ?? [] })
    }
  )

  const retry = { ...about('Retries one failed message, or all of a name', RETRIED), body: RETRY_MESSAGES_BODY }
  scope.post<{ Body: TypeOf<typeof RETRY_MESSAGES_BODY> }>(
    '/api/v1/messages/retry',
    actionOptions(retry),
    (request) => {
      const { reason, by, ...wanted } = request.body
      return retryMessages(gateways(), wanted, { by: actorOf(request, by), reason, from: addressOf(request) }, options)
    }
  )
}
