// Asks the HTTP API of a gateway, for the commands.

import { peerFetch } from '../../../gateway/http/peer-fetch.ts'
import { reasonOf } from '../../../tc-core/base/http-client.ts'
import { type Credentials, headersOf, unauthorized } from './credentials.ts'
import { urlAt } from './url-at.ts'

/** Longer than a gateway waits for a leader. */
const ANSWER_MS = 15_000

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

  async get<Answer>(path: string, query: object = {}): Promise<Answer> {
    const text = new URLSearchParams(query as Record<string, string>).toString()
    const url = `${this.#base}${path}${text && `?${text}`}`
    const response = await this.#ask(url, { headers: headersOf(this.#credentials, new URL(url).pathname, 'GET') })
    return (await response.json()) as Answer
  }

  /** A refused action is an answer too. */
  async post<Answer>(path: string, body: object): Promise<Answer> {
    return (await (await this.#post(path, body)).json()) as Answer
  }

  /** An answer of several lines of JSON. */
  async *lines<Line>(path: string, body: object): AsyncGenerator<Line, void> {
    const decoder = new TextDecoder()
    const answer = await this.#post(path, body, null)
    let rest = ''
    try {
      for await (const chunk of answer.body!) {
        const lines = (rest + decoder.decode(chunk, { stream: true })).split('\n')
        rest = lines.pop()!
        for (const line of lines) yield JSON.parse(line) as Line
      }
    } catch (error) {
      throw new Error(`the connection to ${this.#at} has ended (${reasonOf(error)}), so the list is not complete`)
    }
  }

  #post(path: string, body: object, ms?: null): Promise<Response> {
    const url = `${this.#base}${path}`
    const headers = { 'content-type': 'application/json', ...headersOf(this.#credentials, new URL(url).pathname) }
    return this.#ask(url, { method: 'POST', headers, body: JSON.stringify(body) }, ms)
  }

  async #ask(url: string, init: RequestInit, ms: number | null = ANSWER_MS): Promise<Response> {
    const signal = ms === null ? null : AbortSignal.timeout(ms)
    const response = await peerFetch(url, { ...init, signal }).catch((error: unknown) => {
      throw new Error(`${this.#at} does not answer: ${reasonOf(error)}`)
    })
    if (response.ok) return response
    if (response.status === 401) throw new Error(await unauthorized(response))
    const text = await response.text()
    const answer = parse(text)
    if (response.status === 409 && answer.refused) return new Response(text)
    if (answer.error === undefined || answer.message !== undefined)
      throw new Error(`${this.#at} is not a gateway, or its version is too old (HTTP ${response.status})`)
    throw new Error(answer.error)
  }
}

function parse(text: string): { error?: string; message?: string; refused?: unknown } {
  try {
    return JSON.parse(text)
  } catch {
    return {}
  }
}
