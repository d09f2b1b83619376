// Asks a node of the cluster, directly or through a gateway, for the commands.

import { peerFetch } from '../../../gateway/http/peer-fetch.ts'
import { reasonOf } from '../../../tc-core/base/http-client.ts'
import { type Credentials, headersOf, unauthorized } from './credentials.ts'
import { urlAt } from './url-at.ts'

export const AT = '127.0.0.1:7191'
const ANSWER_MS = 5_000

interface Failure {
  readonly error?: string
  readonly message?: string
}

export class NodeClient {
  readonly #at: string
  readonly #credentials: Credentials

  /** @param at HTTP side of any node or gateway */
  constructor(at: string, credentials: Credentials) {
    this.#at = at
    this.#credentials = credentials
  }

  /** @param what cannot be done if the process does not know the path */
  get<Answer>(path: string, what: string): Promise<Answer> {
    return this.#request('GET', path, undefined, what)
  }

  /** @param about the node that the request is about: another one is asked, if possible */
  post<Answer>(path: string, body: object, what: string, about = ''): Promise<Answer> {
    return this.#request('POST', path, body, what, about)
  }

  async #request<Answer>(method: string, path: string, body: object | undefined, what: string, about = '') {
    const headers = {
      ...(body && { 'content-type': 'application/json' }),
      ...headersOf(this.#credentials, path, method)
    }
    const nodes = await this.#nodes(about)
    for (const node of nodes) {
      const response = await ask(`${node}${path}`, { method, headers, ...(body && { body: JSON.stringify(body) }) })
      const answer = (await response.json()) as Answer & Failure
      if (response.ok) return answer
      // Fastify's own answer, of a node that has not been upgraded yet. Ours has no message.
      const isUnknown = response.status === 404 && answer.message !== undefined
      if (!isUnknown) throw new Error(answer.message ?? answer.error ?? `${this.#at} answers ${response.status}`)
    }
    throw new Error(`${nodes[0]} cannot ${what}: it is not a node of a cluster, or its version is too old`)
  }

  /** The URLs of nodes to ask: the given node itself, or those behind the given gateway, without `name` if there are others. */
  async #nodes(name: string): Promise<string[]> {
    const path = '/health/detail'
    const url = urlAt(this.#at)
    const response = await ask(`${url}${path}`, { headers: headersOf(this.#credentials, path, 'GET') })
    const detail = (await response.json()) as { nodes?: { node: string; up: boolean }[] }
    if (!detail.nodes) return [url]
    const up = detail.nodes.filter((link) => link.up).map(({ node }) => node)
    if (up.length === 0) throw new Error(`the gateway at ${this.#at} reaches no node`)
    const others = up.filter((other) => other !== name)
    return (others.length > 0 ? others : up).map((node) => `${url}/nodes/${node}`)
  }
}

async function ask(url: string, init: RequestInit): Promise<Response> {
  const response = await peerFetch(url, { ...init, signal: AbortSignal.timeout(ANSWER_MS) }).catch((error: Error) => {
    throw new Error(`${new URL(url).host} does not answer: ${reasonOf(error)}`)
  })
  if (response.status === 401) throw new Error(await unauthorized(response))
  return response
}
