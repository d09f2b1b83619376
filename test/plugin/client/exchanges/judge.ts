// The promises of docs/guides/node/routes.md: the answer is true, and otherwise it is that of a plain proxy.
import type { IncomingHttpHeaders } from 'node:http'
import { isDeepStrictEqual } from 'node:util'
import { type Answer, FOREIGN_XID } from './caller.ts'
import { BUFFER_LIMIT, type Exchange, isOwnRead, usesHttpProxy, WRITES } from './exchange.ts'
import type { Attempt } from './ledger.ts'

export interface Seen extends Answer {
  readonly attempts: readonly Attempt[]
  /** Of each attempt, after phase two. */
  readonly work: readonly Awaited<Attempt['work']>[]
  readonly hadMishap: boolean
  readonly hangs: boolean
}

/** These headers describe one connection or one moment. */
const INCIDENTAL = ['date', 'connection', 'keep-alive', 'transfer-encoding', 'content-length', ':path']

export function beginsTransaction({ setup, kind, method }: Exchange): boolean {
  if (kind === 'preflight' || (setup.servesWebSockets && (kind === 'websocket' || kind === 'h2c'))) return false
  return !setup.hasMethods || WRITES.includes(method)
}

/** The gateway passes nothing on before it has the whole answer. */
export function waitsForEvents(exchange: Exchange): boolean {
  return beginsTransaction(exchange) && (usesHttpProxy(exchange.setup) || exchange.setup.hasCommitIf)
}

/** The gateway trusts no caller. Only requests that would not join anyway, or only read, pass with a caller's XID. */
function isRefusedForXid(exchange: Exchange): boolean {
  return exchange.kind === 'foreignXid' && beginsTransaction(exchange)
}

function carriesXid(exchange: Exchange): boolean {
  return beginsTransaction(exchange) && (usesHttpProxy(exchange.setup) || exchange.setup.isListed)
}

/** The broken promises. */
export function judge(exchange: Exchange, plain: Seen, seen: Seen): string[] {
  if (seen.hangs) return ['the caller gets no answer']
  if (seen.work.includes('pending')) return ['the transaction stays open']
  if (seen.work.includes('torn')) return ['the branches of one request end differently']
  if (isRefusedForXid(exchange) && seen.attempts.length > 0) return ["a request with an outsider's XID is forwarded"]
  // The rest of an upload can reset the connection of a refused request.
  if (isRefusedForXid(exchange) && seen.status === 0) return []
  return [...untruths(exchange, seen), ...inRequest(exchange, plain, seen), ...inAnswer(exchange, plain, seen)]
}

function* untruths(exchange: Exchange, { status, work, hadMishap }: Seen): Iterable<string> {
  const { setup, method, answer, mishap } = exchange
  const standing = work.filter((fate) => fate === 'committed' || fate === 'final').length
  if (!carriesXid(exchange)) {
    if (status === 503 && beginsTransaction(exchange) && standing > 0 && WRITES.includes(method))
      yield '503, but an outside write stands'
    return
  }
  const isRefused = setup.hasCommitIf && answer.size > 0 && answer.code !== 0
  const isSuccess = status >= 200 && status < 400 && !isRefused
  const wasCut = hadMishap && mishap?.of === 'service'
  const isStreamed = !waitsForEvents(exchange) && (answer.framing !== 'length' || answer.size > BUFFER_LIMIT)
  if (standing > 1) yield 'the work stands twice'
  if (status === 207 && !setup.hasCommitIf) yield 'a 207 passes without commitIf'
  if (isSuccess && !exchange.onlyReads && !work.includes('committed')) yield 'a success, but nothing is committed'
  if (standing === 0) return
  if (status === 503) yield '503, but work stands'
  else if (isRefused || answer.status >= 400) yield 'the service has failed, but its work stands'
  else if (wasCut && !isStreamed) yield 'the answer broke off, but the work stands'
  else if (status >= 400 && !wasCut) yield 'an error, but the work stands'
}

function* inRequest(exchange: Exchange, plain: Seen, { attempts }: Seen): Iterable<string> {
  for (const { headers } of attempts) {
    if (headers['seata-xid'] === FOREIGN_XID) yield "an outsider's XID has passed"
    if (Boolean(headers.tx_xid) !== carriesXid(exchange)) yield headers.tx_xid ? 'an XID is sent' : 'no XID is sent'
    const isWithheld = beginsTransaction(exchange) && !carriesXid(exchange)
    if (Boolean(headers['seata-withheld']) !== isWithheld) yield 'the service is misled about a withheld XID'
  }
  const [theirs, ours] = [plain.attempts[0], attempts[0]]
  if (!theirs || !ours) return
  const added = ['tx_xid', 'seata-xid', 'seata-work', 'seata-branches', 'seata-withheld']
  if (carriesXid(exchange) && exchange.setup.hasCommitIf) added.push('accept-encoding')
  if (carriesXid(exchange) && exchange.kind === 'expect') added.push('seata-forward')
  for (const name of differing(theirs.headers, ours.headers, added)) yield `the service gets another ${name}`
  if (!exchange.mishap && theirs.upload !== ours.upload) yield 'the service gets another body'
}

function* inAnswer(exchange: Exchange, plain: Seen, seen: Seen): Iterable<string> {
  // What arrives of a broken exchange depends on timing, also through a plain proxy.
  if ((plain.hadMishap || seen.hadMishap) && exchange.mishap?.of !== 'timeout') return
  // After an early answer, both proxies close the connection, and the rest of the upload can then reset it.
  if (exchange.answersEarly && [plain.body, seen.body].includes(undefined)) return
  const begins = beginsTransaction(exchange)
  if (begins && differenceOf(exchange, plain, seen)) return
  if (plain.status !== seen.status) return yield `the status is ${seen.status} instead of ${plain.status}`
  if (plain.body !== seen.body) yield 'the caller gets another body'
  const added = begins && seen.status === 503 ? ['retry-after'] : []
  for (const name of differing(plain.headers, seen.headers, added)) yield `the caller gets another ${name}`
}

/** The stated difference that explains an answer, if any. */
export function differenceOf(exchange: Exchange, plain: Seen, seen: Seen): string | undefined {
  const { setup, method, answer, firstStatus, mishap } = exchange
  const is = (status: number, text: string) =>
    seen.status === status && (method === 'HEAD' || seen.body?.includes(text))
  const rolledBack = is(carriesXid(exchange) || !WRITES.includes(method) ? 503 : 500, 'SEATA_ROLLED_BACK')
  const isTooLong = waitsForEvents(exchange) && answer.size > BUFFER_LIMIT
  if (isRefusedForXid(exchange) && (is(400, 'SEATA_NOT_JOINED') || (seen.status === 400 && !seen.body)))
    return 'foreign XID'
  if (answer.status === 207 && !setup.hasCommitIf && is(500, 'commitIf must be set')) return 'multi-status'
  if (!setup.hasCoordinator && is(503, 'SEATA_UNAVAILABLE') && seen.attempts.length === 0) return 'no coordinator'
  if (seen.hadMishap && mishap?.of === 'timeout' && rolledBack) return 'timeout'
  if (isTooLong && is(usesHttpProxy(setup) ? 502 : 500, 'bufferLimit')) return 'too long'
  if (!carriesXid(exchange))
    return WRITES.includes(method) && plain.status === 503 && seen.status === 500 ? 'outside write' : undefined
  if (exchange.onlyReads && isOwnRead(exchange)) return undefined
  if (seen.attempts.length > 1 && rolledBack) return 'repeated'
  if (plain.attempts.length > 1 && seen.attempts.length === 1 && seen.status === firstStatus) return 'not repeated'
  return undefined
}

function differing(theirs: IncomingHttpHeaders, ours: IncomingHttpHeaders, ignored: readonly string[]): string[] {
  return Object.keys({ ...theirs, ...ours }).filter(
    (name) => ![...INCIDENTAL, ...ignored].includes(name) && !isDeepStrictEqual(theirs[name], ours[name])
  )
}
