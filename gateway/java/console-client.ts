// Requests to the HTTP interface of the console of Java servers: finds its port, logs in, and reads one page of a list.

import { formatAddress } from '../../tc-core/base/address.ts'
import { fieldsOf, type HttpAnswer, type HttpRequest, httpRequest } from '../../tc-core/base/http-client.ts'
import { excerpt } from '../../tc-core/base/one-line.ts'
import { V1_5_0, V2_5_0 } from '../../tc-core/wire/messages/version.ts'
import { outsideFetch } from '../http/outside-fetch.ts'
import type { JavaUpstream } from './java-upstream.ts'
import { keepsInMemory } from './java-url.ts'

/** By default the HTTP port is this far below the Seata port; since Seata 2.5 it is the same port. */
const HTTP_BELOW = 1_000
const REQUEST_TIMEOUT_MS = 8_000
const MAX_ATTEMPTS = 3
/** How much of a refusal is shown. */
const MAX_REASON = 300

/** Numbers are texts up to Seata 2.3. */
export interface JavaSession {
  readonly xid: string
  readonly status: number
  readonly applicationId?: string | null
  readonly transactionServiceGroup: string | null
  readonly transactionName?: string | null
  readonly beginTime: string | number
  readonly timeout: string | number
  /** When the session's row was inserted, by the clock of the database. Only in db mode. */
  readonly gmtCreate?: string | number | null
  readonly branchSessionVOs?: readonly JavaBranch[] | null
}

export interface JavaBranch {
  readonly branchId: string | number
  readonly branchType: string
  readonly status: number
  readonly resourceId?: string | null
  readonly clientId?: string | null
  readonly applicationData?: string | null
}

export interface JavaLock {
  readonly xid: string
}

export interface Page<Item> {
  readonly items: readonly Item[]
  /** The length of the whole list. Redis mode counts before it reads the page, db mode afterwards. */
  readonly total: number
}

export interface SessionFilter {
  readonly status?: number
  readonly xid?: string
  /** Default: true. In db mode it costs the server one query for each session. */
  readonly withBranch?: boolean
}

/** The console was reached, and has failed to carry out the request. */
export class ConsoleFailure extends Error {}

export class ConsoleClient {
  readonly #upstream: JavaUpstream
  /** The URL that answered last, and the token that it gave. */
  #base = ''
  #token = ''

  constructor(upstream: JavaUpstream) {
    this.#upstream = upstream
  }

  /** @param number the page's number, from 1 */
  sessions(filter: SessionFilter, number: number, size: number): Promise<Page<JavaSession>> {
    return this.#page('globalSession', { withBranch: true, ...filter, pageNum: number, pageSize: size })
  }

  /** The first locked rows. Redis mode does not list them. */
  locks(size: number): Promise<Page<JavaLock>> {
    return this.#page('globalLock', { pageNum: 1, pageSize: size })
  }

  async #page<Item>(list: string, parameters: Record<string, string | number | boolean>): Promise<Page<Item>> {
    const { version } = this.#upstream
    if (version > 0 && version < V1_5_0)
      throw new Error('this version of Seata cannot list its transactions: 1.5 is the first one that can')
    const query = Object.entries(parameters).map(([name, value]) => `${name}=${encodeURIComponent(value)}`)
    const troubles: string[] = []
    let Failure = Error as new (message: string) => Error
    for (const base of this.#bases()) {
      try {
        const page = await this.#read<Item>(base, `/api/v1/console/${list}/query?${query.join('&')}`)
        this.#base = base
        return page
      } catch (error) {
        if (error instanceof ConsoleFailure) Failure = ConsoleFailure
        troubles.push(`${base}: ${(error as Error).message}`)
      }
    }
    throw new Failure(
      `the Java servers do not tell which transactions are open: ${troubles.join('; ') || 'none can be reached'}`
    )
  }

  /** A busy server that keeps its sessions in memory fails now and then to list them. */
  async #read<Item>(base: string, path: string): Promise<Page<Item>> {
    for (let attempt = 1; ; attempt++) {
      try {
        return pageOf<Item>(await this.#get(base, path))
      } catch (error) {
        const mayPass = error instanceof ConsoleFailure && keepsInMemory(this.#upstream.url.mode)
        if (!mayPass || attempt === MAX_ATTEMPTS) throw error
      }
    }
  }

  /** Logs in only if the server asks for it: from Seata 2.4 on, it has no login. */
  async #get(base: string, path: string): Promise<HttpAnswer> {
    const ask = () => send(`${base}${path}`, { headers: { authorization: this.#token } })
    const response = await ask()
    if (response.status !== 401 && response.status !== 403) return response
    const { mode, user: username, password } = this.#upstream.url
    if (username === '')
      throw new Error(`the console wants a login: add it to the upstream, as in java:${mode}://USER:PASSWORD@HOST:PORT`)
    const login = await send(`${base}/api/v1/auth/login`, { method: 'POST', json: { username, password } })
    const { data, message } = fieldsOf<{ data: string; message: string }>(login.text)
    if (!data) throw new Error(`the console refuses the login of ${username}: ${message ?? `HTTP ${login.status}`}`)
    this.#token = data
    return ask()
  }

  /**
   * Where the console may be. Of a Raft group only the leader knows the newest transactions. No other port is tried:
   * another coordinator on the same machine may answer there, and would list none of these transactions.
   */
  #bases(): string[] {
    const { url, servers, version } = this.#upstream
    const below = version >= V2_5_0 ? 0 : HTTP_BELOW
    return url.servers
      .filter((_, i) => servers[i]!.up && servers[i]!.leads !== false)
      .map(({ host, port }) => `http://${formatAddress({ host, port: url.http || port - below })}`)
      .sort((a, b) => Number(b === this.#base) - Number(a === this.#base))
  }
}

/** Uses `fetch`, which keeps its connections, because a long list takes many requests. */
function send(url: string, request: Omit<HttpRequest, 'timeoutMs'>): Promise<HttpAnswer> {
  return httpRequest(url, { ...request, timeoutMs: REQUEST_TIMEOUT_MS }, outsideFetch)
}

/**
 * Seata 2.4 reports a failure with HTTP 200 and a code, all other versions with HTTP 500. What is not a page must never
 * pass for an empty one.
 */
function pageOf<Item>({ ok, status, text }: HttpAnswer): Page<Item> {
  if (!ok) {
    const reason = excerpt(text, MAX_REASON)
    throw new (status === 500 ? ConsoleFailure : Error)(`HTTP ${status}${reason && `: ${reason}`}`)
  }
  const { code, message, total, data } = (JSON.parse(text) ?? {}) as Record<string, unknown>
  if (code !== undefined && code !== '200') throw new ConsoleFailure(`the console answers ${code}: ${message}`)
  const items = data ?? []
  if (code === undefined || !/^\d+$/.test(String(total)) || !Array.isArray(items))
    throw new Error("the answer is not that of Seata's console")
  return { items, total: Number(total) }
}
