// HTTP requests between the processes of a cluster, signed with the key that they share.

import { fieldsOf, type HttpAnswer } from '../../tc-core/base/http-client.ts'
import { type Secret, secretOf } from '../../tc-core/base/secrets.ts'
import { requestPeer } from './peer-fetch.ts'
import { authorization } from './signature.ts'

/** An answer other than 200. */
export class PostFailed extends Error {
  readonly status: number

  constructor(status: number, message: string) {
    super(message)
    this.status = status
  }
}

/** Resolves with the JSON answer. Rejects with PostFailed, or like `httpRequest`. */
export async function signedPost<Answer>(url: string, json: object, key: Secret, timeoutMs: number): Promise<Answer> {
  const answer = await requestPeer(url, { method: 'POST', headers: signedHeaders(key, url, 'POST'), json, timeoutMs })
  if (answer.ok) return JSON.parse(answer.text) as Answer
  throw new PostFailed(answer.status, refusalOf(answer))
}

/** Like `signedPost`, with an error that names the node. `node` is `host:port` of its HTTP server. */
export function postToNode<Answer>(
  node: string,
  path: string,
  json: object,
  key: Secret,
  timeoutMs: number
): Promise<Answer> {
  return signedPost<Answer>(`http://${node}${path}`, json, key, timeoutMs).catch((error: Error) => {
    const isOld = error instanceof PostFailed && error.status === 404
    throw new Error(`the node at ${node} fails: ${isOld ? 'it has an older version, so upgrade it' : error.message}`, {
      cause: error
    })
  })
}

/** Reads from another process of the cluster, whatever the status of its answer is. */
export function signedGet(url: string, key: Secret, timeoutMs: number, headers = {}): Promise<HttpAnswer> {
  return requestPeer(url, { headers: { ...signedHeaders(key, url, 'GET'), ...headers }, timeoutMs })
}

function signedHeaders(secret: Secret, url: string, method: string): Record<string, string> {
  const key = secretOf(secret)
  return key === '' ? {} : { authorization: authorization(key, new URL(url).pathname, Date.now(), method) }
}

/** The reason in an answer other than 200. Fastify's own errors have it as `message`. */
export function refusalOf({ status, text }: Pick<HttpAnswer, 'status' | 'text'>): string {
  const { message, error } = fieldsOf(text)
  return String(message ?? error ?? `HTTP ${status}`)
}
