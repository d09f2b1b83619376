// The three rules of docs/guides/node/routes.md.
import { type Case, forwards } from './case.ts'
import type { Seen } from './shop.ts'

const SEE_STREAMS = ['onSend', 'wrapper', 'lateWrapper']
const refuses = ({ act, status }: Seen['acts'][number]) =>
  act === 'throw' || ((act === 'status' || act === 'answer') && status >= 400)
const deniesCommit = (status: number) => status === 503 || (status >= 400 && status < 500)

/**
 * A 304 would hide a streamed body. So that `commitIf` can read it, such a route ignores If-None-Match, and a mutation
 * fails instead.
 */
const losesConditional = (one: Case): boolean =>
  (one.hasCommitIf || one.isMutation) &&
  one.isConditional &&
  (forwards(one) || one.way === 'Response' || (one.isMutation && one.way === 'bound'))

/** A hook can also answer 304 without a condition. If that hides the answer of a mutation, it must roll back. */
function hidesMutation(one: Case, plain: Seen): boolean {
  const isHidden = forwards(one) || (one.way === 'Response' && plain.acts.some(({ act }) => act === 'empty'))
  return one.isMutation && one.answer === 'success' && !one.isConditional && plain.status === 304 && isHidden
}

/** Undefined where the rules leave it open. */
function isSuccess(one: Case, plain: Seen): boolean | undefined {
  const { answer, way, meddlers } = one
  // A stream breaks only after the decision, so the plain route does not show what has come before.
  const refusesAtOnce = (hook: Case['meddlers'][number]) =>
    typeof hook !== 'string' && SEE_STREAMS.includes(hook.place) && hook.when !== 'later' && refuses(hook)
  if (answer === 'broken') return meddlers.some(refusesAtOnce) ? false : undefined
  if (plain.status >= 400 || plain.acts.some(refuses) || hidesMutation(one, plain)) return false
  if (answer === 'success' && one.isMutation && losesConditional(one)) return undefined
  // commitIf reads the body that a hook has put in the handler's place, and cannot read a stream that is gone.
  const hides = ({ act }: Seen['acts'][number]) =>
    act === 'answer' || (act === 'empty' && (way === 'Response' || way === 'from'))
  return answer === 'reported' && way !== 'proxied' && plain.acts.some(hides) ? undefined : answer === 'success'
}

/** Whether the release has kept today's rules, so that its status and outcome must stay. */
export function wasRight(one: Case, plain: Seen, old: Seen): boolean {
  return [...brokenRules(one, plain, old)].length === 0
}

/** After a hang-up, any request may roll back. But it must end, and no failure may commit. */
export function* brokenByHangUp(one: Case, plain: Seen, seen: Seen): Iterable<string> {
  const isChosen = !one.joins && (one.commit === 'early' || seen.hookCommits)
  if (seen.fate === 'committed' && !isChosen && isSuccess(one, plain) === false)
    yield 'rule 1: a refusal is committed after a hang-up'
}

/** The route has always done work, so its failure must roll back its caller's transaction. */
function* brokenInJoined(one: Case, plain: Seen, seen: Seen): Iterable<string> {
  const success = one.answer === 'broken' && plain.status >= 400 ? false : isSuccess(one, plain)
  const isCommitted = seen.fate === 'committed'
  if (seen.told !== seen.fate) yield `the caller is told ${seen.told}`
  if (isCommitted && success === false) yield 'rule 1: a refusal is committed'
  if (!isCommitted && success) yield 'rule 3: a success is rolled back'
  if (seen.secondFate === 'committed') yield 'rule 1: a second attempt commits alone'
  if (isCommitted && seen.status >= 400) yield `rule 2: ${seen.status}, but the work stays`
  if (losesConditional(one) || (isUncompressed(one) && plain.status === 304)) return
  // Only a refusal keeps a status below 400, because a caller may take that for a success.
  const mayBeRaised = !isCommitted && (plain.status < 400 || bypassesHooks(one, plain))
  // The breaker answers 503 in place of a 500.
  const isRaised = seen.status === 500 || seen.body.includes('FST_ERR_CIRCUIT_BREAKER_OPEN')
  if (seen.status !== plain.status && !(isRaised && mayBeRaised))
    yield `rule 3: ${seen.status} instead of ${plain.status}`
}

/** Fastify's last answer to an error is a write to `reply.raw`, which cannot wait for a veto. */
function bypassesHooks({ meddlers }: Case, { acts }: Seen): boolean {
  return acts.some(({ act }) => act === 'throw') || meddlers.includes('circuit-breaker')
}

/** `commitIf` needs an uncompressed body, and the corrected answer to a mutation is not compressed again. */
function isUncompressed({ hasCommitIf, isMutation, answer, meddlers }: Case): boolean {
  return (hasCommitIf || (isMutation && answer !== 'success')) && meddlers.includes('compress')
}

/** @param plain what the same route gives without the plugin */
export function* brokenRules(one: Case, plain: Seen, seen: Seen): Iterable<string> {
  if (seen.status === 0) return yield 'the caller gets no answer'
  if (one.joins) return yield* brokenInJoined(one, plain, seen)
  if (seen.secondFate === 'rolled back') yield 'a second attempt has seemed to succeed, and is lost'
  const { answer, commit } = one
  const isCommitted = seen.fate === 'committed'
  const success = isSuccess(one, plain)

  const isChosen = commit === 'early' || seen.hookCommits
  const mustCommit = commit !== 'forbidden' && (isChosen || success)
  if (isCommitted && mustCommit === false) yield 'rule 1: a refusal is committed'
  if (!isCommitted && mustCommit) yield 'rule 3: a success is rolled back'

  const hasChosen = isChosen && !seen.isNotModified && !['success', 'reported', 'broken'].includes(answer)
  const isForbidden = (status: number) =>
    (isCommitted && deniesCommit(status) && !(hasChosen && status !== 503)) ||
    (status === 503 && seen.secondFate === 'committed')
  if (isForbidden(seen.status)) yield `rule 2: ${seen.status} after a commit`

  // The error of the commit takes the place of the response, and hooks meddle with it in turn.
  if ((commit === 'stuck' && isCommitted) || (commit === 'forbidden' && success !== false)) return
  if (losesConditional(one)) return
  if (hidesMutation(one, plain) && !isCommitted && !plain.acts.some(refuses)) {
    const hasMeddled = seen.acts.length > plain.acts.length || one.meddlers.includes('circuit-breaker')
    if (!hasMeddled && seen.status !== 500) yield `rule 3: ${seen.status} instead of 500`
    return
  }
  const status = isForbidden(plain.status) ? 500 : plain.status
  // The caller has the ETag of a compressed body.
  if (isUncompressed(one) && plain.status === 304) return
  // Fastify's last answer to an error is a write to `reply.raw`, and no success may leave that way.
  const isLowered = plain.status < 400 && (plain.acts.some(refuses) || one.meddlers.includes('circuit-breaker'))
  if (isLowered && !isCommitted && seen.status === 500 && /SEATA_NOT_COMMITTED|^$/.test(seen.body)) return
  // If an onError hook throws, Fastify skips ours. A later success could then be the handler's, and must not leave.
  const hidesError = plain.acts.some(({ place, act }) => place === 'onError' && act === 'throw')
  if (isLowered && hidesError && !isCommitted && seen.status === 503 && seen.body.includes('SEATA_ROLLED_BACK')) return
  if (seen.status !== status) yield `rule 3: ${seen.status} instead of ${status}`
  else if (seen.body !== plain.body && !isUncompressed(one)) yield 'rule 3: another body'
}
