// The three rules of docs/guides/node/routes.md, for a route that begins a transaction.
import { type Case, forwards } from './case.ts'
import type { Seen } from './shop.ts'

const SEE_STREAMS = ['onSend', 'wrapper', 'lateWrapper']
const refuses = ({ act, status }: Seen['acts'][number]) =>
  act === 'throw' || ((act === 'status' || act === 'answer') && status >= 400)
const deniesCommit = (status: number) => status === 503 || (status >= 400 && status < 500)

/** So that `commitIf` can read a streamed body, such a route ignores If-None-Match. */
export const losesConditional = (one: Case): boolean =>
  one.hasCommitIf && one.isConditional && (forwards(one) || one.way === 'Response')

/** Undefined where the rules leave it open. */
function isSuccess({ answer, way, meddlers }: Case, plain: Seen): boolean | undefined {
  // A stream breaks only after the decision, so the plain route does not show what has come before.
  const refusesAtOnce = (hook: Case['meddlers'][number]) =>
    typeof hook !== 'string' && SEE_STREAMS.includes(hook.place) && hook.when !== 'later' && refuses(hook)
  if (answer === 'broken') return meddlers.some(refusesAtOnce) ? false : undefined
  if (plain.status >= 400 || plain.acts.some(refuses)) return false
  // commitIf reads the body that a hook has put in the handler's place, and cannot read a stream that is gone.
  const hides = ({ act }: Seen['acts'][number]) =>
    act === 'answer' || (act === 'empty' && (way === 'Response' || way === 'from'))
  return answer === 'reported' && way !== 'proxied' && plain.acts.some(hides) ? undefined : answer === 'success'
}

/** A release was also wrong where a hook has hidden a reported failure from its `commitIf`. */
export function wasRight(one: Case, plain: Seen, old: Seen): boolean {
  const tookForSuccess = old.fate === 'committed' || (one.commit === 'forbidden' && plain.body === '')
  const isHidden = one.answer === 'reported' && one.commit !== 'early' && tookForSuccess
  return !isHidden && [...brokenRules(one, plain, old)].length === 0
}

/** @param plain what the same route gives without the plugin */
export function* brokenRules(one: Case, plain: Seen, seen: Seen): Iterable<string> {
  if (seen.status === 0) return yield 'the caller gets no answer'
  const { answer, commit } = one
  const isCommitted = seen.fate === 'committed'
  const success = isSuccess(one, plain)

  const isChosen = commit === 'early' || seen.hookCommits
  const mustCommit = commit !== 'forbidden' && (isChosen || success)
  if (isCommitted && mustCommit === false) yield 'rule 1: a refusal is committed'
  if (!isCommitted && mustCommit) yield 'rule 3: a success is rolled back'

  const hasChosen = isChosen && !seen.isNotModified && !['success', 'reported', 'broken'].includes(answer)
  const isForbidden = (status: number) => isCommitted && deniesCommit(status) && !(hasChosen && status !== 503)
  if (isForbidden(seen.status)) yield `rule 2: ${seen.status} after a commit`

  // The error of the commit takes the place of the response, and hooks meddle with it in turn.
  if ((commit === 'stuck' && isCommitted) || (commit === 'forbidden' && success !== false)) return
  if (losesConditional(one)) return
  const status = isForbidden(plain.status) ? 500 : plain.status
  const isUncompressed = one.hasCommitIf && one.meddlers.includes('compress')
  // The caller has the ETag of a compressed body.
  if (isUncompressed && plain.status === 304) return
  // Fastify's last answer to an error is a write to `reply.raw`, and no success may leave that way.
  const isLowered = plain.status < 400 && (plain.acts.some(refuses) || one.meddlers.includes('circuit-breaker'))
  if (isLowered && !isCommitted && seen.status === 500 && /SEATA_NOT_COMMITTED|^$/.test(seen.body)) return
  if (seen.status !== status) yield `rule 3: ${seen.status} instead of ${status}`
  else if (seen.body !== plain.body && !isUncompressed) yield 'rule 3: another body'
}
