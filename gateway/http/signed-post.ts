// HTTP requests between the processes of a cluster, signed with the cluster's key if there is one.
import type { FastifyReply, FastifyRequest } from 'fastify'
import { callerOf, setCaller, signedCaller } from './caller.ts'
import { reasonOf } from './fetch-failure.ts'
import { peerFetch } from './peer-fetch.ts'
import { authorization } from './signature.ts'

/** An answer other than 200. */
export class PostFailed extends Error {
  readonly status: number

  constructor(status: number, message: string) {
    super(message)
    this.status = status
  }
}

/** Resolves with the JSON answer. Rejects with PostFailed, or with an error whose cause is that of the connection. */
export async function signedPost<Answer>(url: string, body: object, key: string, ms: number): Promise<Answer> {
  const headers = { 'content-type': 'application/json', ...signedHeaders(key, url) }
  const signal = AbortSignal.timeout(ms)
  try {
    const response = await peerFetch(url, { method: 'POST', headers, body: JSON.stringify(body), signal })
    if (response.ok) return (await response.json()) as Answer
    throw new PostFailed(response.status, await refusalOf(response))
  } catch (error) {
    if (error instanceof PostFailed) throw error
    throw new Error(signal.aborted ? `there was no answer within ${ms / 1_000} s` : reasonOf(error), { cause: error })
  }
}

/** Reads from another process of the cluster, whatever the status of its answer is. */
export function signedGet(url: string, key: string, ms: number): Promise<Response> {
  const headers = signedHeaders(key, url, 'GET')
  return peerFetch(url, { headers, signal: AbortSignal.timeout(ms) })
}

/** None if there is no key. */
export function signedHeaders(key: string, url: string, method = 'POST'): Record<string, string> {
  return key === '' ? {} : { authorization: authorization(key, new URL(url).pathname, Date.now(), method) }
}

/** The reason in an answer other than 200. Fastify's own errors have it as `message`. */
export async function refusalOf(response: Response): Promise<string> {
  const { message, error } = (await response.json().catch(() => ({}))) as { message?: string; error?: string }
  return message ?? error ?? `HTTP ${response.status}`
}

/** Refuses requests that are not signed with the key, unless the caller has logged in. */
export function requireKey(key: string) {
  return async (request: FastifyRequest, reply: FastifyReply) => {
    reply.header('cache-control', 'no-store')
    if (key === '' || callerOf(request)) return undefined
    const caller = signedCaller(key, request)
    if (!caller) return reply.code(401).send({ error: 'the cluster has a key: sign the request with it' })
    return setCaller(request, caller)
  }
}
