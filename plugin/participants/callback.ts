// The request that tells a participant the decision, signed as Standard Webhooks specifies:
// https://www.standardwebhooks.com
import { createHash, createHmac } from 'node:crypto'
import type { Branch } from '../client/connection/resource.ts'

export type Decision = 'commit' | 'rollback'

export interface Callback {
  /** The id is the same in each attempt, from any gateway. */
  readonly id: string
  readonly body: string
}

/**
 * Builds a branch's callback. Returns undefined if its application data, which any Seata client can write, is not JSON.
 */
export function callbackOf(type: Decision, { xid, branchId, applicationData }: Branch): Callback | undefined {
  try {
    JSON.parse(applicationData)
  } catch {
    return undefined
  }
  // An id must have no dots, and an XID has some.
  const id = `${type}_${createHash('sha256').update(`${xid}:${branchId}`).digest('hex').slice(0, 32)}`
  // The data is passed on as text, so that large numbers keep their digits.
  return {
    id,
    body: `{"type":"${type}","xid":${JSON.stringify(xid)},"branchId":"${branchId}","data":${applicationData}}`
  }
}

/** @param now Unix time in ms */
export function signedHeaders({ id, body }: Callback, keys: readonly Buffer[], now: number): Record<string, string> {
  const timestamp = String(Math.floor(now / 1000))
  const sign = (key: Buffer) => createHmac('sha256', key).update(`${id}.${timestamp}.${body}`).digest('base64')
  return {
    'content-type': 'application/json',
    'webhook-id': id,
    'webhook-timestamp': timestamp,
    'webhook-signature': keys.map((key) => `v1,${sign(key)}`).join(' ')
  }
}
