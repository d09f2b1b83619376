// Watches writes to `reply.raw`, which pass no hook. Fastify itself writes there when its error handlers are used up.
import type { FastifyReply } from 'fastify'

export interface RawRules {
  /** A response counts as sent, although it has not left. Writes are dropped meanwhile. */
  isHeld(): boolean
  mayWrite(status: number): boolean
  /** The error that the caller gets in place of a response that may not be written. */
  refuse(): Error & { code: string }
  /** The status that leaves in place of this one. */
  correct(status: number): number
}

/** A refused write does not throw, because that could crash the process, for example in `pipe`. */
export function guardRaw({ raw }: FastifyReply, rules: RawRules): void {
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
