// Requests that a process sends for itself, and not for a client. They take the same way as those of clients.

import { Reader, Writer } from '../base/bytes.ts'
import { OWN_DIALECT } from '../base/fields.ts'
import type { AnyMessage, MessageOf } from '../base/schema.ts'
import { formatClientId, GATEWAY_APPLICATION } from '../wire/client-id.ts'
import { Codec, ResultCode, GlobalStatus as Status } from '../wire/messages/codes.ts'
import { GlobalStatus, type GlobalStatusResult, readBody, writeBody } from '../wire/messages/index.ts'
import { V2_0_0 } from '../wire/messages/version.ts'
import type { Client, LinkRequest, Refusal, Upstream } from './contract.ts'

export const GATEWAY_CLIENT: Client = {
  applicationId: GATEWAY_APPLICATION,
  transactionServiceGroup: 'fastify-seata',
  clientId: formatClientId(GATEWAY_APPLICATION, '0.0.0.0', 0),
  version: V2_0_0
}

/** No transaction has this XID. It ends with a number, because a server in redis mode fails on any other. */
export const NO_XID = 'fastify-seata:0:0'

type OwnFields = Pick<LinkRequest, 'answer' | 'refuse'> & Partial<LinkRequest>

function ownRequest<Message extends AnyMessage>(message: Message, fields: OwnFields): LinkRequest {
  const writer = new Writer(256)
  writeBody(writer, message, OWN_DIALECT)
  return {
    client: GATEWAY_CLIENT,
    fragment: -1,
    dialect: OWN_DIALECT,
    codec: Codec.Seata,
    bytes: writer.bytes,
    start: 0,
    end: writer.pos,
    proposed: '',
    idempotencyKey: 0n,
    isRetry: false,
    waited: 0,
    keep() {},
    ...fields
  }
}

export function statusQuery(xid: string, fields: OwnFields): LinkRequest {
  return ownRequest({ type: GlobalStatus.code, xid, extraData: '' }, fields)
}

/** Resolves with the answer, or with the reason for a refusal. */
export async function ask<Result extends AnyMessage>(
  upstream: Pick<Upstream, 'request'>,
  message: AnyMessage & Record<string, unknown>,
  fields: Partial<LinkRequest>
): Promise<Result | Refusal> {
  const result = await new Promise<Buffer | Refusal>((resolve) =>
    upstream.request(ownRequest(message, { ...fields, answer: (body) => resolve(Buffer.from(body)), refuse: resolve }))
  )
  return typeof result === 'string' ? result : (readBody(new Reader(result), OWN_DIALECT) as Result)
}

/**
 * Asks an upstream whether it knows a transaction that has not ended. `failed`: the upstream has answered, but could
 * not tell.
 */
export async function findTransaction(
  upstream: Pick<Upstream, 'request'>,
  fragment: number,
  xid: string
): Promise<'found' | 'unknown' | 'failed' | 'no answer'> {
  const query = { type: GlobalStatus.code, xid, extraData: '' }
  const result = await ask<MessageOf<typeof GlobalStatusResult>>(upstream, query, { fragment })
  if (typeof result === 'string') return 'no answer'
  const { resultCode, globalStatus = Status.UnKnown } = result
  if (resultCode !== ResultCode.Success || globalStatus === Status.UnKnown) return 'failed'
  return globalStatus === Status.Finished ? 'unknown' : 'found'
}
