// Questions of the gateway itself to an upstream: the status of a transaction.
import { Writer } from '../../tc-core/base/bytes.ts'
import type { LinkRequest, Upstream } from '../../tc-core/link/contract.ts'
import { GATEWAY_CLIENT } from '../../tc-core/link/gateway-client.ts'
import { Codec, exceptionName, ResultCode, GlobalStatus as Status } from '../../tc-core/wire/messages/codes.ts'
import { GlobalStatus, writeBody } from '../../tc-core/wire/messages/index.ts'
import { type AnyResult, readResult, succeeded } from './java-answer.ts'
import { JAVA_DIALECT } from './java-connection.ts'

/** No transaction has this XID. It ends with a number, because a server in redis mode fails on any other. */
export const NO_XID = 'fastify-seata:0:0'

export function statusQuery(xid: string, then: Pick<LinkRequest, 'answer' | 'refuse'>): LinkRequest {
  const writer = new Writer(64)
  writeBody(writer, { type: GlobalStatus.code, xid, extraData: '' } as { type: number }, JAVA_DIALECT)
  return {
    client: GATEWAY_CLIENT,
    fragment: -1,
    dialect: JAVA_DIALECT,
    codec: Codec.Seata,
    bytes: writer.bytes,
    start: 0,
    end: writer.pos,
    proposed: '',
    idempotencyKey: 0n,
    isRetry: false,
    waited: 0,
    keep() {},
    ...then
  }
}

/** Whether a server refused a request because another one leads. */
export function isNotLeader(result: AnyResult, serverVersion: number): boolean {
  return (
    result.resultCode === ResultCode.Failed &&
    exceptionName(result.transactionExceptionCode, serverVersion) === 'NotRaftLeader'
  )
}

/** Asks an upstream whether it knows a transaction that has not ended. `failed`: it has answered, but not that. */
export function findTransaction(
  upstream: Pick<Upstream, 'request'>,
  fragment: number,
  xid: string
): Promise<'found' | 'unknown' | 'failed' | 'no answer'> {
  return new Promise((resolve) => {
    const answer = (body: Buffer) => {
      const { globalStatus = Status.UnKnown } = readResult(body)
      if (!succeeded(body) || globalStatus === Status.UnKnown) resolve('failed')
      else resolve(globalStatus === Status.Finished ? 'unknown' : 'found')
    }
    upstream.request({ ...statusQuery(xid, { answer, refuse: () => resolve('no answer') }), fragment })
  })
}
