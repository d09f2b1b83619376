// HTTP requests to the servers of a registry. The one that answered last is asked first.

import { formatAddress } from '../../../tc-core/base/address.ts'
import { fieldsOf, httpRequest } from '../../../tc-core/base/http-client.ts'
import { excerpt } from '../../../tc-core/base/one-line.ts'
import { REQUEST_TIMEOUT_MS, type RegistryUrl, withoutSecrets } from './registry.ts'

/** How much of an answer is kept for error messages. */
const MAX_REASON = 200
/** Answers have a few hundred characters. Whatever sends more is no registry. */
const MAX_ANSWER_BYTES = 1024 * 1024
const NOT_IMPLEMENTED = 501

export interface Request {
  readonly method: 'GET' | 'POST' | 'PUT' | 'DELETE'
  /** Below the path of the registry's URL. */
  readonly path: string
  readonly query?: Readonly<Record<string, string | number | boolean>>
  readonly json?: unknown
  readonly form?: Readonly<Record<string, string>>
}

export interface Answer {
  readonly status: number
  readonly text: string
}

type Headers = Readonly<Record<string, string>>

/** Logs in with `send`, and resolves with the headers that prove it. */
export type Login = (send: (request: Request) => Promise<Answer>) => Promise<Headers>

interface Session {
  readonly headers: Headers
  /** Why the login failed, if it did. */
  readonly refusal?: Error
}

export class HttpServers {
  readonly #url: RegistryUrl
  readonly #bases: string[]
  readonly #login: Login
  readonly #timeoutMs: number
  #session: Session | null = null

  constructor(url: RegistryUrl, login: Login = async () => ({}), timeoutMs = REQUEST_TIMEOUT_MS) {
    const { tls, servers, path } = url
    this.#url = url
    const scheme = tls ? 'https' : 'http'
    this.#bases = servers.map((server) => `${scheme}://${formatAddress(server)}${path && `/${path}`}`)
    this.#login = login
    this.#timeoutMs = timeoutMs
  }

  /**
   * Resolves with the answer, unless it is a failure of the server. Rejects if no server gives one, or if the login is
   * refused.
   */
  async send(request: Request): Promise<Answer> {
    const reasons: string[] = []
    for (const base of [...this.#bases]) {
      try {
        const answer = await this.#authorized(base, request)
        if (answer.status >= 500 && answer.status !== NOT_IMPLEMENTED) throw new Error(describe(answer))
        this.#bases.sort((a, b) => Number(b === base) - Number(a === base))
        return answer
      } catch (error) {
        reasons.push(`${new URL(base).host}: ${(error as Error).message}`)
      }
    }
    throw new Error(reasons.join('; '))
  }

  /**
   * Logs in before the first request, and again when the login has expired. A server that needs no login may refuse
   * every login, so a refusal counts only if the request fails without it.
   */
  async #authorized(base: string, request: Request): Promise<Answer> {
    const session = this.#session ?? (await this.#logIn(base))
    const isNew = session !== this.#session
    this.#session = session
    const answer = await this.#exchange(base, request, session.headers)
    // Mostly 401 or 403, but 400 from etcd when its users have changed.
    if (![400, 401, 403].includes(answer.status)) return answer
    this.#session = null
    if (!isNew) return this.#authorized(base, request)
    if (session.refusal) throw new Error(`${session.refusal.message}; without a login: ${describe(answer)}`)
    return answer
  }

  async #logIn(base: string): Promise<Session> {
    let isAnswered = false
    const send = async (request: Request) => {
      isAnswered = false
      const answer = await this.#exchange(base, request, {})
      isAnswered = true
      return answer
    }
    try {
      return { headers: await this.#login(send) }
    } catch (error) {
      if (!isAnswered) throw error
      return { headers: {}, refusal: error as Error }
    }
  }

  async #exchange(base: string, request: Request, login: Headers): Promise<Answer> {
    const { method, path, query = {}, json, form } = request
    const search = new URLSearchParams(query as Record<string, string>)
    const { status, headers, text } = await httpRequest(`${base}${path}${search.size > 0 ? `?${search}` : ''}`, {
      method,
      headers: { ...login, ...(form && { 'content-type': 'application/x-www-form-urlencoded' }) },
      json,
      body: form && new URLSearchParams(form).toString(),
      timeoutMs: this.#timeoutMs,
      maxBytes: MAX_ANSWER_BYTES
    })
    if (status < 300) return { status, text }
    // An error may quote the request. Secrets are removed before the text is shortened, which could cut one in two.
    const location = headers.get('location')
    return { status, text: withoutSecrets(location ? `it redirects to ${location}` : text, this.#url) }
  }
}

/** Returns the answer if the request succeeded; otherwise throws an error with the registry's own reason. */
export function accepted(answer: Answer): Answer {
  if (answer.status >= 300) throw new Error(describe(answer))
  return answer
}

/** The JSON object in an answer. Throws if there is none. */
export function jsonOf({ text }: Answer): Readonly<Record<string, unknown>> {
  try {
    const value: unknown = JSON.parse(text)
    if (typeof value === 'object' && value !== null) return value as Record<string, unknown>
  } catch {}
  throw new Error('this is another server: it answers without JSON')
}

function describe({ status, text }: Answer): string {
  // Of a JSON answer, only the message is shown, because the rest may differ each time.
  const { message } = fieldsOf(text)
  const reason = excerpt(typeof message === 'string' ? message : text, MAX_REASON)
  const refused = status === 401 || status === 403 ? ' (the login is refused)' : ''
  return `HTTP ${status}${refused}${reason && `: ${reason}`}`
}
