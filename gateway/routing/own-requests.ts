// Requests that the gateway itself sends to an upstream. They take the same way as those of clients.
import { Reader, Writer } from '../../tc-core/base/bytes.ts'
import type { AnyMessage, MessageOf } from '../../tc-core/base/schema.ts'
import type { LinkRequest, Upstream } from '../../tc-core/link/contract.ts'
import { GATEWAY_CLIENT } from '../../tc-core/link/gateway-client.ts'
import { LINK_DIALECT } from '../../tc-core/link/link-frames.ts'
import { Codec, ResultCode, GlobalStatus as Status } from '../../tc-core/wire/messages/codes.ts'
import { GlobalStatus, type GlobalStatusResult, readBody, writeBody } from '../../tc-core/wire/messages/index.ts'

/** No transaction has this XID. It ends with a number, because a server in redis mode fails on any other. */
export const NO_XID = 'fastify-seata:0:0'

type OwnFields = Pick<LinkRequest, 'answer' | 'refuse'> & Partial<LinkRequest>

export function ownRequest<Message extends AnyMessage>(message: Message, fields: OwnFields): LinkRequest {
  const writer = new Writer(256)
  writeBody(writer, message, LINK_DIALECT)
  return {
    client: GATEWAY_CLIENT,
    fragment: -1,
    dialect: LINK_DIALECT,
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

/** Asks an upstream whether it knows a transaction that has not ended. `failed`: it has answered, but could not tell. */
export function findTransaction(
  upstream: Pick<Upstream, 'request'>,
  fragment: number,
  xid: string
): Promise<'found' | 'unknown' | 'failed' | 'no answer'> {
  return new Promise((resolve) => {
    const answer = (body: Buffer) => {
      const result = readBody(new Reader(body), LINK_DIALECT) as MessageOf<typeof GlobalStatusResult>
      const { resultCode, globalStatus = Status.UnKnown } = result
      if (resultCode !== ResultCode.Success || globalStatus === Status.UnKnown) resolve('failed')
      else resolve(globalStatus === Status.Finished ? 'unknown' : 'found')
    }
    upstream.request(statusQuery(xid, { fragment, answer, refuse: () => resolve('no answer') }))
  })
}
