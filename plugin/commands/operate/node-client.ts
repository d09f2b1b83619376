// The client with which the commands call a node of the cluster, directly or through a gateway.

import { fieldsOf, type HttpAnswer } from '../../../tc-core/base/http-client.ts'
import { CHANGE_TIMEOUT_MS, outcomeUnknown } from '../../admin/cluster/change-timeout.ts'
import { type Credentials, headersOf } from './credentials.ts'
import { NoAnswer, send, urlAt } from './requests.ts'
import type { FindServer } from './server-address.ts'

// Both limits are longer than a gateway's, so that it can say which node is silent.
const READ_TIMEOUT_MS = 5_000
const POST_TIMEOUT_MS = CHANGE_TIMEOUT_MS + 5_000

/** A gateway answers with these status codes if the node has not answered. */
const NODE_IS_SILENT = [502, 504]

export class NodeClient {
  readonly #find: FindServer
  readonly #credentials: Credentials

  /** @param at the HTTP address of any node or gateway */
  constructor(at: string | FindServer, credentials: Credentials) {
    this.#find = typeof at === 'string' ? async () => at : at
    this.#credentials = credentials
  }

  /** @param what the action, for the error if the process does not know the path */
  get<Answer>(path: string, what: string): Promise<Answer> {
    return this.#request('GET', path, undefined, what)
  }

  /** @param about the node that the request is about: another one is asked, if possible */
  post<Answer>(path: string, body: object, what: string, about = ''): Promise<Answer> {
    return this.#request('POST', path, body, what, about)
  }

  async #request<Answer>(method: string, path: string, json: object | undefined, what: string, about = '') {
    const at = await this.#find()
    const nodes = await this.#nodes(at, about)
    let refusal: Error | undefined
    for (const node of nodes) {
      const { ok, status, text } = await this.#send(method, node, path, json)
      if (ok) return JSON.parse(text) as Answer
      const { message, error } = fieldsOf(text)
      // Only Fastify's own 404 has a message. It comes from a node that has not been upgraded, and lacks the route.
      const isUnknown = status === 404 && message !== undefined
      if (isUnknown) continue
      const reason = String(message ?? error ?? `${at} answers ${status}`)
      if (method === 'POST' && NODE_IS_SILENT.includes(status)) throw new Error(outcomeUnknown(reason))
      refusal = new Error(reason)
      // After a 404 for `leave`, try the next node: only the nodes that ran at the time know the name of a lost
      // gateway.
      if (status !== 404 || !path.endsWith('/leave')) break
    }
    throw refusal ?? new Error(`${nodes[0]} cannot ${what}: it is not a node of a cluster, or its version is too old`)
  }

  /**
   * Returns the URLs of the nodes to ask: `at` itself if it is a node, or else the nodes behind that gateway. The node
   * `name` is left out unless it is the only one that is up.
   */
  async #nodes(at: string, name: string): Promise<string[]> {
    const url = urlAt(at)
    const { text } = await this.#send('GET', url, '/health/detail')
    const detail = JSON.parse(text) as { nodes?: { node: string; up: boolean }[]; fsyncs?: number | null }
    // Only a single process has this field.
    if ('fsyncs' in detail)
      throw new Error(`${url} is a single process, and not a cluster. To see its state, use status`)
    if (!detail.nodes) return [url]
    const up = detail.nodes.filter((link) => link.up).map(({ node }) => node)
    if (up.length === 0) throw new Error(`the gateway at ${at} reaches no node`)
    const others = up.filter((other) => other !== name)
    return (others.length > 0 ? others : up).map((node) => `${url}/nodes/${node}`)
  }

  async #send(method: string, base: string, path: string, json?: object): Promise<HttpAnswer> {
    const headers = await headersOf(this.#credentials, base, method, path)
    const timeoutMs = method === 'POST' ? POST_TIMEOUT_MS : READ_TIMEOUT_MS
    return send(new URL(base).host, `${base}${path}`, { method, headers, json, timeoutMs }).catch((error) => {
      throw method === 'POST' && error instanceof NoAnswer ? new Error(outcomeUnknown(error.message)) : error
    })
  }
}
