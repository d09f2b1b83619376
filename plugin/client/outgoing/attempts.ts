// The requests that undici really sends for a call. A dispatcher may retry or redirect behind our interceptor, which
// sees only the last answer.

import { randomUUID } from 'node:crypto'
import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import type { ClientHttp2Stream } from 'node:http2'
import { CREATE, headersOf, setHeaders, type UndiciRequest } from '../../../tc-core/base/undici-request.ts'
import { attachment } from '../common/attachment.ts'
import { Running } from '../common/running.ts'
import type { Finding } from '../transactions/foreign-branches.ts'
import { type Call, leavesNothing } from './call.ts'
import { HAS_WORKED_HEADER, headerIn, isCallHeader, isXidHeader, removeReport, WITHHELD_HEADER } from './headers.ts'
import { watchStream } from './http2.ts'

/** The header that identifies a call on its way through the dispatcher. It is removed before the request is sent. */
export const CALL_HEADER = 'seata-call'
/**
 * Like CALL_HEADER, for a request of `reply.from`. Because of the capitals, that function does not send it over HTTP/2.
 * An upstream that gets this header can ignore it.
 */
export const FORWARD_HEADER = 'Seata-Forward'
const ID_HEADERS: readonly string[] = [CALL_HEADER, FORWARD_HEADER.toLowerCase()]
/** A service answers with these before it does any work. */
const LOGIN_STATUSES: readonly number[] = [401, 407]

interface Message {
  readonly request: UndiciRequest
  readonly socket?: { readonly alpnProtocol?: unknown }
  readonly stream: ClientHttp2Stream
  readonly response: { readonly statusCode: number; readonly headers: readonly unknown[] | object }
}

const running = new Running<unknown, Attempts>()
const byRequest = attachment<UndiciRequest, Attempts>()
const watchers = new Set<(request: UndiciRequest) => void>()
/** The call whose request undici is sending over HTTP/2. Node.js announces the stream of that request next. */
let opening: Attempts | undefined

export class Attempts {
  readonly id = randomUUID()
  readonly #call: Call
  readonly #origins: ReadonlySet<string> | 'any'
  /** What has become of the last request. Undefined if it was redirected, or asked to log in. */
  #last: 'sent' | 'refused' | undefined
  /** Whether the refused request has left a branch. */
  #finding: Promise<Finding> | undefined
  /** Only over HTTP/2: whether the server has declared that it will never process the last request. */
  isUnread: (() => boolean) | undefined
  #isRedirected = false
  #hasSeenAnswers = false
  /** The requests that have changed data and then redirected. A retry may start over from one of them. */
  readonly #workedHops: string[] = []

  /** @param origins the origins that may get the XID after a redirect */
  constructor(call: Call, origins: ReadonlySet<string> | 'any') {
    this.#call = call
    this.#origins = origins
    running.set(this.id, this)
  }

  /**
   * Before any redirect, a request counts as going to the listed origin, even if a proxy or a DNS cache has rewritten
   * its address.
   */
  mayCarryXid({ origin, host }: UndiciRequest): boolean {
    if (!this.#isRedirected || this.#origins === 'any') return true
    const url = URL.parse(String(origin))
    return this.#origins.has(url?.origin ?? '') || this.#origins.has(`${url?.protocol}//${host}`)
  }

  sent(request: UndiciRequest): void {
    this.#call.sentTo(String(request.origin))
    // A request that takes the place of an unread one repeats nothing.
    const wasUnread = this.isUnread?.()
    this.isUnread = undefined
    if (wasUnread) return
    if (this.#workedHops.includes(hopOf(request))) this.#finding = Promise.resolve('found')
    if (this.#last === 'sent') this.#call.repeatAfterFailure()
    if (this.#last === 'refused') this.#call.repeatAfterRefusal(this.#finding ?? this.#findBranches())
    this.#last = 'sent'
    this.#finding = undefined
  }

  answered({ request, response }: Message): void {
    const { statusCode, headers } = response
    const hasLeftNothing = leavesNothing((name) => headerIn(headers, name))
    this.#check(response)
    this.#hasSeenAnswers = true
    const isRedirect = statusCode >= 300 && statusCode < 400
    this.#isRedirected ||= isRedirect
    if (isRedirect && headerIn(headers, HAS_WORKED_HEADER)) this.#workedHops.push(hopOf(request))
    if (isRedirect || LOGIN_STATUSES.includes(statusCode)) this.#last = undefined
    else if (statusCode >= 400 && statusCode < 500) this.#last = 'refused'
    if (this.#last === 'refused' && hasLeftNothing) this.#finding = Promise.resolve('none')
    // A retry is likely, so ask the coordinator now, before the retry can register a branch of its own.
    if (statusCode === 429) this.#finding ??= this.#findBranches()
  }

  /** After a redirect, a branch may be the work of an earlier hop, which is meant to stand. So it proves nothing. */
  #findBranches(): Promise<Finding> {
    const isRedirected = this.#isRedirected
    return this.#call.findBranches().then((finding) => (finding === 'found' && isRedirected ? 'unclear' : finding))
  }

  /** For the answer that the caller gets. Only if undici has not brought it does it still have its report. */
  checkAnswer(response: Message['response']): void {
    if (!this.#hasSeenAnswers) this.#check(response)
  }

  #check({ statusCode, headers }: Message['response']): void {
    this.#call.checkAnswer(statusCode, (name) => headerIn(headers, name))
    removeReport(headers)
  }

  get isRefused(): boolean {
    return this.#call.isRefused
  }

  get isRead(): boolean {
    return this.#call.kind === 'read'
  }

  /**
   * `reply.from` is going to repeat the request. With undici, `sent` notices that by itself; with other transports, it
   * is noted here.
   */
  willRepeat(): void {
    if (this.#last === undefined) this.#call.repeatAfterFailure()
  }

  /** Reports what the caller gets. A dispatcher may still repeat the request if the body breaks off. */
  end(result: number | Error): void {
    this.#call.end(result)
  }

  close(): void {
    running.delete(this.id)
  }
}

/**
 * Whether this header shows that its request belongs to a running `Attempts`, and so has the XID already. An outside
 * caller cannot guess such an id.
 */
export function marksForward(name: string, value: unknown): boolean {
  return name.toLowerCase() === FORWARD_HEADER.toLowerCase() && running.get(value) !== undefined
}

/** Identifies a request without its origin, because a dispatcher may send the retry to another address. */
const hopOf = ({ method, path }: UndiciRequest): string => `${method} ${path}`

function onCreate(message: unknown): void {
  const { request } = message as Message
  const pairs = headersOf(request)
  const isId = (name: string) => ID_HEADERS.includes(name.toLowerCase())
  // The caller of a proxy may have sent headers with these names too.
  const [attempts] = pairs.flatMap(([name, value]) => (isId(name) && running.get(value)) || [])
  if (!attempts) {
    if (!pairs.some(([name]) => isXidHeader(name) || name === WITHHELD_HEADER))
      for (const watcher of watchers) watcher(request)
    return
  }
  const carriesXid = attempts.mayCarryXid(request)
  if (carriesXid) byRequest.set(request, attempts)
  const kept = pairs.filter(([name]) => !isId(name) && (carriesXid || !isCallHeader(name)))
  setHeaders(request, kept)
}

function onSend({ request, socket }: Message): void {
  const attempts = byRequest.get(request)
  attempts?.sent(request)
  opening = socket?.alpnProtocol === 'h2' ? attempts : undefined
}

function onStream({ stream }: Message): void {
  if (opening) opening.isUnread = watchStream(stream)
  opening = undefined
}

const CHANNELS = Object.entries({
  [CREATE]: onCreate,
  'undici:client:sendHeaders': onSend,
  'http2.client.stream.created': onStream,
  'undici:request:headers': (message: Message) => byRequest.get(message.request)?.answered(message)
}) as [string, (message: unknown) => void][]

/**
 * Subscribes to the diagnostics channels, until the returned function is called.
 * @param withoutXid is told of each request that says nothing of a transaction
 */
export function watchAttempts(withoutXid: (request: UndiciRequest) => void): () => void {
  if (watchers.size === 0) for (const channel of CHANNELS) subscribe(...channel)
  watchers.add(withoutXid)
  return () => {
    if (watchers.delete(withoutXid) && watchers.size === 0) for (const channel of CHANNELS) unsubscribe(...channel)
  }
}
