// Asks the HTTP API of a gateway, for the commands.
import { fieldsOf } from '../../../tc-core/base/http-client.ts'
import { type Credentials, headersOf } from './credentials.ts'
import { type Refusal, send, streamLines, urlAt } from './requests.ts'

/** Longer than a gateway waits for a leader. */
const REQUEST_TIMEOUT_MS = 15_000

export class ApiClient {
  readonly #at: string
  readonly #base: string
  readonly #credentials: Credentials

  /** @param at `host:port` of any gateway, or the URL of its routes */
  constructor(at: string, credentials: Credentials = {}) {
    this.#at = at
    this.#base = `${urlAt(at)}/api/v1`
    this.#credentials = credentials
  }

  get<Answer>(path: string, query: object = {}): Promise<Answer> {
    const text = new URLSearchParams(query as Record<string, string>).toString()
    return this.#request('GET', `${path}${text && `?${text}`}`)
  }

  /** Also resolves if an action is refused: the answer says why. */
  post<Answer>(path: string, json: object): Promise<Answer> {
    return this.#request('POST', path, json)
  }

  /** Posts a request whose answer is a stream of JSON lines. */
  lines<Line>(path: string, json: object): AsyncGenerator<Line, void> {
    return streamLines(this.#at, `${this.#base}${path}`, {
      json,
      credentials: this.#credentials,
      refused: (answer) => this.#errorOf(answer),
      broken: (reason) => new Error(`the connection to ${this.#at} has ended (${reason}), so the list is not complete`)
    })
  }

  async #request<Answer>(method: string, path: string, json?: object): Promise<Answer> {
    const url = `${this.#base}${path}`
    const headers = headersOf(this.#credentials, new URL(url).pathname, method)
    const answer = await send(this.#at, url, { method, headers, json, timeoutMs: REQUEST_TIMEOUT_MS })
    if (answer.ok || (answer.status === 409 && fieldsOf(answer.text).refused)) return JSON.parse(answer.text)
    throw this.#errorOf(answer)
  }

  #errorOf({ status, text }: Refusal): Error {
    const { error, message } = fieldsOf(text)
    // Only Fastify's own errors have a message.
    if (error !== undefined && message === undefined) return new Error(String(error))
    return new Error(`${this.#at} is not a gateway, or its version is too old (HTTP ${status})`)
  }
}
