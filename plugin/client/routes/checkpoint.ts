// The headers, cookies and session of a request before its handler. An error that replaces the handler's success starts
// from here.
import type { FastifyReply } from 'fastify'
import { type Head, headOf, removeHeader, restoreHead } from './response.ts'

// The parts of @fastify/cookie and @fastify/session that are used here. The client depends on neither.
type PendingCookies = Map<string, { name: string; value: string; opts: object }>
interface CookieServer {
  serializeCookie(name: string, value: string, options: object): string
}
interface StoredSession extends Record<string, unknown> {
  save(): Promise<void>
}

export class Checkpoint {
  readonly #reply: FastifyReply
  readonly #head: Head
  readonly #cookies: readonly string[]
  readonly #session: string | undefined
  /** Set once the checkpoint is restored: the only cookies that the response may have. */
  #allowed: readonly string[] | undefined

  constructor(reply: FastifyReply) {
    this.#reply = reply
    this.#head = headOf(reply)
    this.#cookies = cookiesOf(reply)
    this.#session = dataOf(storedSessionOf(reply))
  }

  restore(status: number): void {
    restoreHead(this.#reply, { ...this.#head, status })
    pendingCookiesOf(this.#reply)?.clear()
    this.#allowed = this.#cookies
    this.afterHooks()
  }

  /**
   * Undoes the handler's changes to the session, which an `onSend` hook has stored before the commit. Never rejects.
   */
  async restoreSession(): Promise<void> {
    const session = storedSessionOf(this.#reply)
    if (!session || this.#session === undefined || dataOf(session) === this.#session) return
    try {
      // The plugin's own fields are read-only, and Reflect passes over them.
      for (const key of Object.keys(session)) if (key !== 'cookie') Reflect.deleteProperty(session, key)
      for (const [key, value] of Object.entries(JSON.parse(this.#session))) Reflect.set(session, key, value)
      await session.save()
    } catch (err) {
      this.#reply.log.error({ err }, 'the session could not be restored after a failed commit')
    }
  }

  /** Keeps the cookies that an error handler has added. */
  beforeHooks(): void {
    this.#allowed &&= cookiesOf(this.#reply)
  }

  /**
   * Drops the cookies that `onSend` hooks have added, because they would write the handler's session to a cookie again.
   */
  afterHooks(): void {
    if (!this.#allowed) return
    removeHeader(this.#reply, 'set-cookie')
    if (this.#allowed.length > 0) this.#reply.header('set-cookie', [...this.#allowed])
  }
}

/** The cookies that @fastify/cookie keeps back until its `onSend` hook. */
function pendingCookiesOf(reply: FastifyReply): PendingCookies | undefined {
  const key = Object.getOwnPropertySymbols(reply).find(({ description }) => description === 'fastify.reply.setCookies')
  return key && Reflect.get(reply, key)
}

function cookiesOf(reply: FastifyReply): string[] {
  const server = reply.server as unknown as CookieServer
  const pending = Array.from(pendingCookiesOf(reply)?.values() ?? [], ({ name, value, opts }) =>
    server.serializeCookie(name, value, opts)
  )
  return [reply.getHeader('set-cookie') ?? [], pending].flat().map(String)
}

function storedSessionOf({ request }: FastifyReply): StoredSession | undefined {
  const { session, sessionStore } = request as { session?: StoredSession; sessionStore?: unknown }
  return sessionStore && typeof session?.save === 'function' ? session : undefined
}

/** Undefined if the session cannot be written as JSON, which a store in memory allows. */
function dataOf(session: StoredSession | undefined): string | undefined {
  try {
    return session && JSON.stringify({ ...session, cookie: undefined })
  } catch {
    return undefined
  }
}
