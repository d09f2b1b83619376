// Generates routes: how the handler answers, which hooks and plugins meddle with that, and what becomes of the commit.
import { random } from '../../../../tc-core/core/random.ts'

/** `bound` uses a `send` that a hook has bound before the begin. The last two forward to a route that joins. */
const WAYS = ['return', 'return', 'send', 'callback', 'bound', 'Response', 'proxied', 'from'] as const
/** `reported` has the status 200, and a failure in its body. `broken` is a stream that fails before its first byte. */
const ANSWERS = ['success', 'refusal', 'reported', 'thrown', 'sentError', 'notFound', 'broken'] as const
/** A wrapper of `reply.send` is installed by a hook before the begin, or by the handler after it. */
const PLACES = ['preSerialization', 'onSend', 'onError', 'errorHandler', 'notFound', 'wrapper', 'lateWrapper'] as const
/** With `retry`, an error handler or a not-found handler tries the work again in `seata.transaction()`. */
const ACTS = ['status', 'status', 'empty', 'throw', 'answer', 'commit', 'retry'] as const
export const PLUGINS = ['etag', 'caching', 'circuit-breaker', 'compress'] as const

export interface Hook {
  readonly place: (typeof PLACES)[number]
  readonly act: (typeof ACTS)[number]
  readonly status: number
  /** At which of its calls for one request it acts. */
  readonly when: 'first' | 'later' | 'always'
  readonly isSlow: boolean
}

export interface Case {
  readonly seed: number
  readonly way: (typeof WAYS)[number]
  readonly answer: (typeof ANSWERS)[number]
  readonly status: number
  readonly method: 'POST' | 'GET' | 'HEAD'
  /** The route joins the transaction of a caller that reads no headers, and commits whatever the status is. */
  readonly joins: boolean
  readonly hasCommitIf: boolean
  /** The request is a GraphQL mutation, whose errors are the `reported` failure. */
  readonly isMutation: boolean
  /** `early`: the handler commits. `forbidden`: it calls setRollbackOnly. `stuck`: its branch fails to commit. */
  readonly commit: 'plain' | 'early' | 'forbidden' | 'stuck'
  /** In the order of their registration. */
  readonly meddlers: readonly (Hook | (typeof PLUGINS)[number])[]
  /** The caller sends the ETag that it has got for the same request. */
  readonly isConditional: boolean
  /** In a further run, the caller hangs up at this step: the work, the answer and each call of a hook are one each. */
  readonly hangsUpAt: number
}

export const forwards = ({ way }: Pick<Case, 'way'>): boolean => way === 'proxied' || way === 'from'

export function generate(seed: number): Case {
  const { pick, below } = random(seed)
  const way = pick(WAYS)
  const isPlain = forwards({ way }) || way === 'Response' || way === 'bound'
  const answer = pick([...(isPlain ? ANSWERS.slice(0, 3) : ANSWERS), 'success', 'refusal'] as const)
  const isSuccess = ['success', 'reported', 'broken'].includes(answer)
  const joins = !forwards({ way }) && below(3) === 0

  function hook(): Hook {
    const act = pick(ACTS)
    const place = pick(
      act === 'retry' ? (['errorHandler', 'notFound'] as const) : ([...PLACES, 'onSend', 'onSend'] as const)
    )
    const status = pick(act === 'throw' ? [404, 429, 500, 503] : [200, 200, 302, 304, 404, 429, 500, 503])
    const isWrapper = place === 'wrapper' || place === 'lateWrapper'
    // Even without the plugin, these would throw out of a callback, or answer without end.
    const wouldCrash = (isWrapper && act !== 'empty') || (place === 'onError' && act === 'answer')
    // The reference names this limit: the plugin takes such a hook for the handler.
    const mustBeMild = wouldCrash || (way === 'bound' && (act === 'answer' || act === 'commit'))
    const when = act === 'answer' ? 'first' : pick(['first', 'later', 'always', 'always'] as const)
    return { place, act: mustBeMild ? 'status' : act, status, when, isSlow: !isWrapper && below(2) === 0 }
  }

  const meddlers = Array.from({ length: below(5) }, () => (below(5) < 2 ? pick([...PLUGINS, 'etag'] as const) : hook()))
  const commits = forwards({ way }) || joins ? [] : (['early', 'forbidden', 'stuck', 'stuck'] as const)
  const commit = pick([...commits, 'plain', 'plain', 'plain', 'plain', 'plain'] as const)
  // Fastify cannot answer HEAD with a Response.
  const method =
    forwards({ way }) || way === 'Response' ? 'POST' : pick(['POST', 'POST', 'POST', 'GET', 'HEAD'] as const)
  const isMutation = method === 'POST' && answer !== 'broken' && below(4) === 0
  return {
    seed,
    way,
    answer,
    status: pick(isSuccess ? [200, 200, 201] : [402, 404, 500, 503]),
    method,
    joins,
    isMutation,
    hasCommitIf: !isMutation && answer !== 'broken' && (answer === 'reported' || below(5) === 0),
    commit: way === 'bound' && commit !== 'stuck' ? 'plain' : commit,
    meddlers: [...new Set(meddlers)],
    isConditional: below(3) > 0,
    hangsUpAt: below(5)
  }
}
