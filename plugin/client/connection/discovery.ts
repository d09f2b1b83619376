// Follows the servers of a cluster over HTTP, as Java's clients do with `registry.type: raft`.
import http, { type IncomingMessage } from 'node:http'
import https from 'node:https'
import * as api from '@opentelemetry/api'
import { type Address, formatAddress } from '../../../tc-core/base/address.ts'
import { fieldsOf, type HttpAnswer, type HttpRequest, httpRequest } from '../../../tc-core/base/http-client.ts'
import type { Runtime } from '../../../tc-core/base/runtime.ts'
import { backoff, pause } from '../../../tc-core/base/timing.ts'
import { untracedHeaders } from '../../../tc-core/base/untraced.ts'
import { hasCode, SeataError } from '../common/errors.ts'
import type { Registry, Settings } from '../common/options.ts'
import type { Cluster } from './servers.ts'

/** Servers answer a watch after 28 s. */
const WATCH_TIMEOUT_MS = 35_000
/** Short enough that a second address is tried within the default of `connectTimeout`. */
const QUERY_TIMEOUT_MS = 3_000
/** This pause also separates two successful rounds, in case a server answers every watch at once. */
const FIRST_PAUSE_MS = 100
const MAX_PAUSE_MS = 5_000
const MAX_ANSWER_BYTES = 1024 * 1024
export const MAX_SERVERS = 256

interface Node {
  readonly control?: unknown
  readonly transaction?: unknown
  readonly role?: unknown
}

export interface DiscoveryListener {
  found(cluster: Cluster): void
  /** The servers that were found before stay in use. */
  failed(error: Error): void
}

export class Discovery {
  readonly #registry: Registry
  readonly #settings: Settings
  readonly #runtime: Runtime
  readonly #listener: DiscoveryListener
  readonly #stop = new AbortController()
  /** The configured addresses, and those of the servers that were found. */
  #urls: readonly string[]
  /**
   * The token of the login, or empty if no login is needed. It is dropped at a change of the server, because each
   * server may have its own tokens.
   */
  #token: string | undefined

  constructor(registry: Registry, settings: Settings, runtime: Runtime, listener: DiscoveryListener) {
    this.#registry = registry
    this.#settings = settings
    this.#runtime = runtime
    this.#listener = listener
    this.#urls = registry.urls
    listener.failed(new Error('discovery has not answered yet'))
    void this.#follow()
  }

  /** Stays with one server while it answers, because terms of different gateways cannot be compared. */
  async #follow(): Promise<void> {
    const { signal } = this.#stop
    let url = this.#urls[this.#runtime.below(this.#urls.length)]!
    for (let failures = 0; !signal.aborted;) {
      const hadLogin = Boolean(this.#token)
      try {
        this.#token ??= await this.#login(url)
        const term = await this.#query(url)
        failures = 0
        await this.#watch(url, term)
      } catch (error) {
        if (signal.aborted) return
        this.#token = undefined
        // Tokens expire, so only the refusal of a fresh login counts as a failure.
        if (hadLogin && hasCode(error, 'SEATA_REFUSED')) continue
        const reason = (error as Error).message
        if (failures++ < this.#urls.length) this.#settings.log.warn({ url, reason }, 'discovery failed, trying again')
        this.#listener.failed(error instanceof SeataError ? error : new Error(`discovery at ${url}: ${reason}`))
        url = this.#urls[(this.#urls.indexOf(url) + 1) % this.#urls.length]!
      }
      const rounds = 1 + Math.floor(failures / this.#urls.length)
      await pause(this.#runtime, backoff(rounds, FIRST_PAUSE_MS, MAX_PAUSE_MS), signal)
    }
  }

  async #login(url: string): Promise<string> {
    const { login } = this.#registry
    if (!login) return ''
    const answer = await this.#send(`${url}/api/v1/auth/login`, { method: 'POST', json: login })
    // Java's servers have no login since 2.5.
    if (answer.status === 404) return ''
    const { code, data } = fieldsOf(checked(answer).text)
    if (String(code) === '200' && typeof data === 'string') return data
    throw new SeataError('SEATA_REFUSED', `${url} refuses the login of ${login.username}`)
  }

  /** Resolves with the term. */
  async #query(url: string): Promise<string> {
    const query = new URLSearchParams({ group: this.#registry.group })
    const { nodes, term } = fieldsOf(checked(await this.#send(`${url}/metadata/v1/cluster?${query}`, {})).text)
    const members = (Array.isArray(nodes) ? (nodes as (Node | null)[]) : [])
      .filter((node): node is Node => node?.role !== 'LEARNER' && isAddress(node?.transaction))
      .slice(0, MAX_SERVERS)
    if (members.length === 0) throw new Error(`it names no servers for the group ${this.#registry.group}`)
    const addressOf = ({ transaction }: Node) => pick(transaction as Address)
    const leader = members.find(({ role }) => role === 'LEADER')
    this.#listener.found({ addresses: members.map(addressOf), leader: leader && addressOf(leader) })

    const { protocol, pathname } = new URL(url)
    const controls = members.map(({ control }) => control).filter(isAddress)
    const found = controls.map((control) => `${protocol}//${formatAddress(control)}${pathname.replace(/\/$/, '')}`)
    this.#urls = [...new Set([...this.#registry.urls, ...found])]
    return String(term ?? 0)
  }

  /** Resolves when the term has grown, or after a while. */
  async #watch(url: string, term: string): Promise<void> {
    const answer = await this.#send(`${url}/metadata/v1/watch`, {
      method: 'POST',
      headers: { 'content-type': 'application/x-www-form-urlencoded' },
      body: new URLSearchParams([[this.#registry.group, term]]).toString(),
      timeoutMs: WATCH_TIMEOUT_MS
    })
    if (answer.status !== 304) checked(answer)
  }

  #send(url: string, request: Partial<HttpRequest>): Promise<HttpAnswer> {
    const headers = { ...request.headers, ...(this.#token && { authorization: this.#token }) }
    const limits = { timeoutMs: QUERY_TIMEOUT_MS, maxBytes: MAX_ANSWER_BYTES, signal: this.#stop.signal }
    // Like the Seata port, these servers are reached without a proxy and with the option `tls`.
    const sent = { ...limits, ...request, headers: { ...untracedHeaders(() => api), ...headers } }
    return httpRequest(url, sent, async (url, { body, ...init }) => {
      const response = await new Promise<IncomingMessage>((resolve, reject) => {
        const options = { ...(this.#settings.tls as https.RequestOptions), ...init, agent: false }
        const sent = (url.startsWith('https:') ? https : http).request(url, options, resolve)
        sent.on('error', reject).on('close', () => reject(new Error('it closed the connection')))
        sent.end(body ?? undefined)
      })
      return { status: response.statusCode ?? 0, headers: { get: () => null }, body: response }
    })
  }

  close(): void {
    this.#stop.abort()
  }
}

function checked(answer: HttpAnswer): HttpAnswer {
  if (answer.ok) return answer
  const text = `answers with the status ${answer.status}`
  if (answer.status !== 401 && answer.status !== 403) throw new Error(`it ${text}`)
  throw new SeataError('SEATA_REFUSED', `${answer.url} ${text}: check registry.username and registry.password`)
}

function isAddress(value: unknown): value is Address {
  const { host, port } = Object(value)
  return typeof host === 'string' && /^[\w.:%-]+$/.test(host) && Number.isInteger(port) && port > 0 && port < 2 ** 16
}

/** Other properties would become options of the socket. */
function pick({ host, port }: Address): Address {
  return { host, port }
}
