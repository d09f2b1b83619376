// POST /api/v1/act: one action on all live transactions that match a filter, after a dry run that counts them.

import { Readable } from 'node:stream'
import type { FastifyInstance } from 'fastify'
import type { Operations } from '../../../gateway/operations/operations.ts'
import { list, object, orNull, type TypeOf, text, whole } from '../../../tc-core/base/json-schema.ts'
import { safeJson } from '../../../tc-core/base/one-line.ts'
import type { Action, ActionPlan, Actor, Cursor, TransactionFilter } from '../../../tc-core/operator/operator.ts'
import { actorOf, addressOf } from '../../http/caller.ts'
import { Refused } from '../../http/validation.ts'
import { actionOptions, MANY_BODY } from './inputs.ts'

export const MANY_PATH = '/api/v1/act'
export const MAX_AT_ONCE = 1_000
/** How many transactions are planned or acted on at the same time. */
const PARALLEL = 16

export type ManyRequest = TypeOf<typeof MANY_BODY>

/** One line of the streamed answer: the result for one transaction. */
export interface ManyLine {
  readonly xid: string
  /** Why the action was refused or has failed; null if it was carried out. */
  readonly refused: string | null
}

const DRY_RUN = object(
  {
    matches: whole('How many transactions fit'),
    refused: list(
      object({ xid: text('XID'), text: text('The reason') }, 'A transaction'),
      'Those on which the action is not possible'
    ),
    dangerous: whole('For how many the action is dangerous'),
    confirm: orNull(text('What has to be sent as `confirm`; null if nothing is dangerous')),
    unavailable: list(
      whole('Number of a fragment'),
      'Fragments that did not answer. Their transactions are not counted'
    )
  },
  'With `dryRun`. Otherwise the answer has one line of JSON for each transaction, {"xid":…,"refused":null}, where `refused` is the reason if the action was not carried out'
)
export type DryRun = TypeOf<typeof DRY_RUN>

export function bulkActionRoute(scope: FastifyInstance, operations: Operations): void {
  const schema = {
    summary: `Acts on all live transactions that fit, at most ${MAX_AT_ONCE}`,
    tags: ['operators'],
    body: MANY_BODY,
    response: { 200: DRY_RUN }
  }
  let isClosing = false
  scope.addHook('preClose', async () => {
    isClosing = true
  })
  scope.post<{ Body: ManyRequest }>(MANY_PATH, actionOptions(schema), async (request, reply) => {
    const { action, outcome, filter, dryRun, expected, confirm, reason, by } = request.body
    if (outcome && action !== 'mark') throw new Refused(400, `only mark has an outcome, not ${action}`)
    const more = outcome && { outcome }
    const { xids, unavailable } = await collect(operations, filter)
    const actions = xids.map((xid): Action => ({ action, xid, ...more }))
    if (!dryRun && reason === undefined) throw new Refused(400, "body must have required property 'reason'")
    if (!dryRun && expected !== xids.length)
      throw new Refused(
        409,
        `${xids.length} transactions fit, not ${expected ?? 'an unknown number'}: nothing was done`
      )
    const plans: Counted[] = []
    for await (const { xid, refused, dangerous } of inOrder(actions, (one) => operations.plan(one)))
      plans.push({ xid, refused, dangerous })
    const counted = summary(action, plans, unavailable)
    if (dryRun) return counted
    if (counted.confirm !== null && confirm !== counted.confirm)
      throw new Refused(409, `Data can become wrong. If you want this, send "${counted.confirm}" as \`confirm\`.`)
    const actor: Actor = { by: actorOf(request, by), reason: reason!, from: addressOf(request) }
    const done = lines(actions, (one) => operations.act(one, actor))
    return reply.type('application/x-ndjson').send(Readable.from(until(() => isClosing, done)))
  })
}

/** Lists the XIDs that match the filter. Throws if there are more than MAX_AT_ONCE. */
async function collect(operations: Operations, filter: TransactionFilter) {
  const xids: string[] = []
  const unavailable = new Set<number>()
  for (let after: Cursor | null | undefined; after !== null; ) {
    const page = await operations.transactions(filter, { limit: MAX_AT_ONCE, ended: false, ...(after && { after }) })
    if (page.matches! > MAX_AT_ONCE)
      throw new Refused(409, `${page.matches} transactions fit, and ${MAX_AT_ONCE} is the limit: use more filters`)
    xids.push(...page.items.map(({ xid }) => xid))
    for (const fragment of page.unavailable) unavailable.add(fragment)
    after = page.next
  }
  return { xids, unavailable: [...unavailable] }
}

/** The part of a plan that is kept. A thousand whole plans, with branches and rows, may need hundreds of megabytes. */
type Counted = Pick<ActionPlan, 'xid' | 'refused' | 'dangerous'>

function summary(action: string, plans: readonly Counted[], unavailable: readonly number[]): DryRun {
  const dangerous = plans.filter((plan) => !plan.refused && plan.dangerous).length
  return {
    matches: plans.length,
    refused: plans.flatMap(({ xid, refused }) => (refused ? [{ xid, text: refused.text }] : [])),
    dangerous,
    confirm: dangerous > 0 ? `${action} ${plans.length}` : null,
    unavailable
  }
}

/**
 * Fails the stream once the app closes. Otherwise the shutdown would wait for all remaining actions, and each of them
 * for a leader that can no longer be reached.
 */
async function* until(isOver: () => boolean, lines: AsyncGenerator<string>): AsyncGenerator<string> {
  for await (const line of lines) {
    yield line
    if (isOver()) throw new Error('this process ends: the rest is not done')
  }
}

/** Carries out the actions as the lines of the answer are read, so the rest is skipped if the client disconnects. */
async function* lines(
  actions: readonly Action[],
  act: (action: Action) => Promise<ActionPlan>
): AsyncGenerator<string> {
  const lineOf = async (action: Action): Promise<ManyLine> => {
    const refused = await act(action).then(
      (plan) => plan.refused?.text ?? null,
      (error: Error) => error.message
    )
    return { xid: action.xid, refused }
  }
  for await (const line of inOrder(actions, lineOf)) yield `${safeJson(JSON.stringify(line))}\n`
}

/** Maps the items in batches of PARALLEL, and yields the results in the order of the items. */
async function* inOrder<Item, Result>(
  items: readonly Item[],
  then: (item: Item) => Promise<Result>
): AsyncGenerator<Result, void> {
  for (let i = 0; i < items.length; i += PARALLEL) yield* await Promise.all(items.slice(i, i + PARALLEL).map(then))
}
