// The only file that changes Fastify's reply. It covers every way in which a handler can answer, and leaves the
// decisions to its `ReplyRules`.
import { finished } from 'node:stream'
import type { FastifyReply } from 'fastify'
import type { From, FromOptions } from './reply-from.ts'
import { discard, isCallerGone, onClose } from './response.ts'

type Send = FastifyReply['send']

/** Where a rule gets `original`, it takes the place of that method of the reply. */
export interface ReplyRules {
  /** While this is true, so is `reply.sent`. Fastify's handlerTimeout and the app then leave the reply alone. */
  countsAsSent(): boolean
  /** Sees each payload before any wrapper of `reply.send` gets it, even one that is installed later. */
  onSend(payload: unknown): void
  send(payload: unknown, original: () => void): void
  code(status: number, original: () => void): void
  callNotFound(original: () => void): void
  maySetHeader(): boolean
  /** Throws if the reply may not be hijacked. */
  beforeHijack(): void
  /** Settles when code that awaits the reply may go on. */
  awaited(): Promise<void>
  /** Calls the listeners of the response's end, among which are the `onResponse` hooks. */
  atEnd<T>(emit: () => T): T
  readonly raw: RawRules
}

/** For writes to `reply.raw`, which pass no hook. Fastify itself writes there when its error handlers are used up. */
export interface RawRules {
  /** A response waits for the decision. Writes are dropped meanwhile. */
  isHeld(): boolean
  mayWrite(status: number): boolean
  /** The error that the caller gets in place of a response that may not be written. */
  refuse(): Error & { code: string }
  /** The status that leaves in place of this one. */
  correct(status: number): number
}

const END_EVENTS: readonly unknown[] = ['finish', 'error', 'close']
const RULES = Symbol('the rules of the reply')
const OUTERMOST = Symbol('the outermost send')
type Patched = FastifyReply & { [RULES]: ReplyRules; [OUTERMOST]: Send }

/** All replies share these accessors, because V8 slows down an object that has accessors of its own. */
const ACCESSORS: PropertyDescriptorMap = {
  sent: {
    configurable: true,
    get(this: Patched) {
      return this[RULES].countsAsSent() || hasLeft(this)
    }
  },
  send: {
    configurable: true,
    get(this: Patched) {
      return this[OUTERMOST]
    },
    set(this: Patched, send: Send) {
      this[OUTERMOST] = (...args) => {
        this[RULES].onSend(args[0])
        return send.apply(this, args)
      }
    }
  }
}

export function patchReply(reply: FastifyReply, rules: ReplyRules): void {
  const { raw, send, code, header, callNotFound, hijack } = reply
  Reflect.set(reply, RULES, rules)
  Object.defineProperties(reply, ACCESSORS).send = (...args) => {
    rules.send(args[0], () => send.apply(reply, args))
    return reply
  }
  reply.code = reply.status = (status: number) => {
    rules.code(status, () => code.call(reply, status))
    return reply
  }
  reply.header = (name: string, value: unknown) => (rules.maySetHeader() ? header.call(reply, name, value) : reply)
  reply.callNotFound = () => {
    rules.callNotFound(() => callNotFound.call(reply))
    return reply
  }
  reply.hijack = () => {
    rules.beforeHijack()
    return hijack.call(reply)
  }
  // biome-ignore lint/suspicious/noThenProperty: a reply can be awaited, and ends only after the decision
  reply.then = (fulfilled, rejected) => {
    rules.awaited().then(fulfilled, rejected ?? ((err) => reply.log.warn({ err }, 'an awaited reply has failed')))
  }
  const { emit } = raw
  raw.emit = (...args: unknown[]) => {
    const call = () => Reflect.apply(emit, raw, args)
    return END_EVENTS.includes(args[0]) ? rules.atEnd(call) : call()
  }
  guardRaw(raw, rules.raw)
}

/** A refused write does not throw, because that could crash the process, for example in `pipe`. */
function guardRaw(raw: FastifyReply['raw'], rules: RawRules): void {
  let state: 'guarded' | 'open' | 'refused' = 'guarded'

  function begin(status: number): void {
    state = 'open'
    if (rules.mayWrite(status)) return
    const { code, message } = rules.refuse()
    for (const header of raw.getHeaderNames()) raw.removeHeader(header)
    raw.writeHead(500, { 'content-type': 'application/json; charset=utf-8' })
    raw.end(JSON.stringify({ statusCode: 500, code, error: 'Internal Server Error', message }))
    state = 'refused'
  }

  for (const name of ['writeHead', 'flushHeaders', 'write', 'end'] as const) {
    const original = raw[name] as ((...args: unknown[]) => unknown) | undefined
    const guarded = (...args: unknown[]) => {
      if (state === 'guarded' && !rules.isHeld()) begin(name === 'writeHead' ? Number(args[0]) : raw.statusCode)
      if (state !== 'open') return name === 'write' ? true : raw
      // The other three methods call writeHead if no head has been written.
      if (name === 'writeHead') args[0] = rules.correct(Number(args[0]))
      return original?.apply(raw, args)
    }
    Object.assign(raw, { [name]: guarded })
  }

  // After an exception, NestJS takes a response that counts as sent for a broken one, and ends or destroys it.
  const { destroy } = raw
  raw.destroy = (error) => (rules.isHeld() && !error ? raw : destroy.call(raw, error))
}

/** For a route without a transaction. `replace` gets the handler's answer, and returns what is sent. */
export function beforeFirstSend(reply: FastifyReply, replace: (payload: unknown) => unknown): void {
  const { send } = reply
  let isFirst = true
  reply.send = (given) => {
    const payload = isFirst ? replace(given) : given
    isFirst = false
    if (payload !== given) discard(given)
    return send.call(reply, payload)
  }
}

/** Changes `reply.from` for one request, so that it also works if a proxy has a `handler` of its own. */
export function patchFrom(reply: FastifyReply, patch: (from: From, given: FromOptions, source?: string) => void): void {
  const target = reply as unknown as { from(source?: string, options?: FromOptions | null): unknown }
  const { from } = target
  target.from = (source, given) => {
    patch((options, self = reply) => from.call(self, source, options), given ?? {}, source)
    return reply
  }
}

const hasLeft = (reply: FastifyReply): boolean => Reflect.get(Object.getPrototypeOf(reply), 'sent', reply)

/** A view of the reply whose `sent` is true only when the response has really left. */
export function unheld(reply: FastifyReply): FastifyReply {
  return Object.create(reply, { sent: { get: () => hasLeft(reply) } })
}

/**
 * Resolves when the response has really left, or its caller has hung up. Fastify's own `then` would never settle after
 * a hang-up during the decision, and so would keep the handler from releasing its connections.
 */
export async function whenLeft(reply: FastifyReply): Promise<void> {
  if (hasLeft(reply) || isCallerGone(reply)) return
  await new Promise<void>((resolve, reject) => {
    finished(reply.raw, (error) => (error && error.code !== 'ERR_STREAM_PREMATURE_CLOSE' ? reject(error) : resolve()))
    onClose(reply, resolve)
  })
}
