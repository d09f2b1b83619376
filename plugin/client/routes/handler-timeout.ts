// Fastify's handlerTimeout must not replace a response whose transaction is being decided.
import type { FastifyError, FastifyReply } from 'fastify'

export const isHandlerTimeout = (error: unknown): boolean =>
  error instanceof Error && (error as FastifyError).code === 'FST_ERR_HANDLER_TIMEOUT'

const symbolOf = (owner: object, name: string): symbol | undefined =>
  Object.getOwnPropertySymbols(owner).find(({ description }) => description === name)

/**
 * When the timeout fires, Fastify marks the reply as an error. Newer versions also remove the timer from the request,
 * and then discard the response that is in the `onSend` hooks. The returned function undoes both, for which there is no
 * public interface.
 */
export function watchTimeout(reply: FastifyReply): () => void {
  const key = symbolOf(reply.request, 'fastify.request.timeoutTimer')
  const timer: unknown = key && Reflect.get(reply.request, key)
  return () => {
    const isError = symbolOf(reply, 'fastify.reply.isError')
    if (isError) Reflect.set(reply, isError, false)
    if (key) Reflect.set(reply.request, key, timer)
  }
}
