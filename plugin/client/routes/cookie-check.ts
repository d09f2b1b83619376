// Fails the start if @fastify/cookie keeps its pending cookies where checkpoint.ts would not find them. The answer to a
// failed commit would then set the cookies of the handler's success.
import type { FastifyInstance } from 'fastify'
import { assertBorrowed } from '../../../tc-core/base/borrowed.ts'
import { unsupportedVersion } from '../common/errors.ts'

const checked = new WeakSet<FastifyInstance>()

/** @param scope has a transactional route */
export function checkCookiePlugin(scope: FastifyInstance): void {
  if (checked.has(scope)) return
  checked.add(scope)
  scope.addHook('onReady', async () => {
    if (!scope.hasDecorator('serializeCookie') || !scope.hasReplyDecorator('setCookie')) return
    const decorations = Object.fromEntries(replySymbolsOf(scope).map((name) => [name, true]))
    assertBorrowed('@fastify/cookie', decorations, ['fastify.reply.setCookies'], unsupportedVersion)
  })
}

/** Also asks the parents, because a scope does not list what its parent has registered after it. */
function replySymbolsOf(scope: object | null): unknown[] {
  if (!scope) return []
  const symbol = Object.getOwnPropertySymbols(scope).find(({ description }) => description === 'fastify.Reply')
  const props: { key: string | symbol }[] = symbol ? Reflect.get(scope, symbol).props : []
  const own = props.flatMap(({ key }) => (typeof key === 'symbol' ? key.description : []))
  return [...own, ...replySymbolsOf(Object.getPrototypeOf(scope))]
}
