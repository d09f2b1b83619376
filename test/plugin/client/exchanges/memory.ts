// An exchange that the last release got right must not be refused now, unless the changelog lists that.
import { type AddClient, isBroken, RELEASE_PATIENCE_MS, releasedAddClient } from '../released.ts'
import { type Exchange, isOwnRead } from './exchange.ts'
import type { Gateway } from './gateway.ts'
import { beginsTransaction, type Seen } from './judge.ts'
import type { Ledger } from './ledger.ts'
import { run } from './run.ts'

/** The intended changes. */
const LISTED: readonly ((exchange: Exchange) => boolean)[] = []

/** Whether the caller gets the success that a plain proxy gives. */
const succeeds = (plain: Seen, { status, body }: Seen): boolean => status === plain.status && body === plain.body

/** The work stands once. A write that a rollback would not have undone was only lucky. */
function isRight(exchange: Exchange, plain: Seen, seen: Seen): boolean {
  if (exchange.onlyReads) return succeeds(plain, seen)
  const standing = seen.work.filter((fate) => fate === 'committed' || fate === 'final')
  return succeeds(plain, seen) && standing.length === 1 && (standing[0] === 'committed' || isOwnRead(exchange))
}

/** Returns a function that reports a refused exchange of one setup if it worked in the release. */
export function createMemory(ledger: Ledger, current: Gateway, start: (add: AddClient) => Promise<Gateway>) {
  let released: Gateway | undefined
  return async (exchange: Exchange, plain: Seen, seen: Seen): Promise<string[]> => {
    const isSuccess = plain.status >= 200 && plain.status < 400 && plain.body !== undefined
    if (!isSuccess || succeeds(plain, seen) || !beginsTransaction(exchange)) return []
    if (LISTED.some((isListed) => isListed(exchange))) return []
    // Whether the answer beats a hang-up or a timeout is a matter of timing.
    if (exchange.mishap && exchange.mishap.of !== 'service') return []
    // A plain proxy can pass a broken-off answer on as a whole one. A release that did the same was not right.
    const isCut = plain.hadMishap && plain.attempts.length === 1 && /afterHead|inBody/.test(exchange.mishap!.at)
    if (isCut && exchange.answer.size > 0) return []
    const old = (released ??= await start(await releasedAddClient()))
    const wasRight = async () => isRight(exchange, plain, await run(exchange, old, ledger, RELEASE_PATIENCE_MS))
    const isRefused = async () => !succeeds(plain, await run(exchange, current, ledger))
    return (await isBroken(wasRight, isRefused)) ? ['the last release got it right'] : []
  }
}
