// The HTTP API for operators, below /api/v1: shows the transactions, locks and clients of the whole cluster, and acts
// on transactions.

import type { FastifyInstance, FastifyReply, FastifySchema } from 'fastify'
import { CLIENTS_PATH } from '../../../gateway/operations/clients.ts'
import { CLIENTS, type ClientView, LOCKS, OVERVIEW, PAGE, RANKING } from '../../../gateway/operations/operations.ts'
import { type TypeOf, text } from '../../../tc-core/base/json-schema.ts'
import type { Secret } from '../../../tc-core/base/secrets.ts'
import {
  type Action,
  type ActionPlan,
  type LockFilter,
  PLAN,
  TRANSACTION,
  takesOutcome
} from '../../../tc-core/operator/operator.ts'
import { suggestionsFor } from '../../../tc-core/operator/pasted-text.ts'
import { isNamed } from '../../../tc-core/operator/text-search.ts'
import { actorOf, addressOf } from '../../http/caller.ts'
import { about, needs } from '../../http/route-options.ts'
import { Refused, useValidation } from '../../http/validation.ts'
import type { Shutdown } from '../../system/shutdown.ts'
import type { Operator } from '../actions/operator.ts'
import { phraseForOne, unconfirmed } from '../actions/phrase.ts'
import { bulkActionRoute } from './bulk-action.ts'
import { type ClusterReport, reportCluster } from './cluster.ts'
import { CLUSTER } from './cluster-view.ts'
import { cursorText, parseCursor } from './cursor.ts'
import { endHoldRoute } from './end-hold.ts'
import { scopeOf, whyFutile, whyNoLockFits } from './futile-filter.ts'
import {
  ACT_BODY,
  actionOptions,
  CLIENT_QUERY,
  CONFLICT_QUERY,
  LIST_QUERY,
  LOCK_QUERY,
  PLAN_BODY,
  XID_PARAM
} from './inputs.ts'
import { streamRoute } from './stream.ts'

const API = '/api/v1'

export interface ApiOptions {
  readonly operations: Operator
  /** Replaces `operations.transactions`, if the list has further sources. */
  readonly transactions?: Operator['transactions']
  readonly ownClients: () => Promise<readonly ClientView[]>
  readonly backend: ClusterReport
  readonly shutdown: Shutdown
  /** The key that signs requests to other processes. */
  readonly key: Secret
}

/** The query after validation, which has filled in the defaults. */
type ListQuery = TypeOf<typeof LIST_QUERY> & { readonly ended: boolean; readonly limit: number }
type WithXid = { Params: { xid: string } }

export async function apiRoutes(scope: FastifyInstance, options: ApiOptions): Promise<void> {
  useValidation(scope)
  questions(scope, options)
  scope.register(streamRoute, options)
  actions(scope, options.operations)
  bulkActionRoute(scope, options.operations)
  endHoldRoute(scope, options.operations)
}

const viewing = (schema: FastifySchema) => ({ ...needs('viewer'), schema })

function questions(scope: FastifyInstance, options: ApiOptions): void {
  const { operations, transactions = operations.transactions, ownClients, backend, key } = options
  const overview = about('The state of all transactions, and those that need attention', OVERVIEW)
  scope.get(`${API}/overview`, viewing(overview), () => operations.overview())

  const list = { ...about('Live or ended transactions, the newest first', PAGE), querystring: LIST_QUERY }
  scope.get<{ Querystring: ListQuery }>(`${API}/transactions`, viewing(list), async ({ query }) => {
    const { ended, named = false, limit, after, ...filter } = query
    if (filter.search?.trim() === '') throw new Refused(400, 'querystring/search must have a text to search for')
    if (named && filter.search === undefined) throw new Refused(400, 'querystring/named needs search')
    const futile = whyFutile(filter, scopeOf(ended, 'ended=true'), Date.now())
    if (futile) throw new Refused(400, futile)
    const cursor = after === undefined ? {} : { after: parseCursor(after) }
    const { next, ...page } = await transactions(filter, { ended, named, limit, ...cursor })
    const items = named ? page.items.filter(isNamed) : page.items
    const suggestions = filter.search !== undefined && { suggestions: suggestionsFor(filter.search) }
    return { ...page, items, next: next && cursorText(next), ...suggestions }
  })

  const one = { ...about('A transaction with its branches and events', TRANSACTION), params: XID_PARAM }
  scope.get<WithXid>(`${API}/transactions/:xid`, viewing(one), async ({ params: { xid } }) => {
    const transaction = await operations.transaction(xid)
    if (!transaction) throw new Refused(404, `there is no transaction ${xid}, and none is remembered`)
    return transaction
  })

  const locks = { ...about('Locked rows, and who waits for them', LOCKS), querystring: LOCK_QUERY }
  scope.get<{ Querystring: LockFilter & { limit: number } }>(`${API}/locks`, viewing(locks), ({ query }) => {
    const { limit, ...filter } = query
    const futile = whyNoLockFits(filter)
    if (futile) throw new Refused(400, futile)
    return operations.locks(filter, limit)
  })

  const conflicts = {
    ...about('The rows and transactions that block others most', RANKING),
    querystring: CONFLICT_QUERY
  }
  scope.get<{ Querystring: { range: number } }>(`${API}/conflicts`, viewing(conflicts), ({ query }) =>
    operations.conflicts(query.range)
  )

  const clients = { ...about('Connected clients of all gateways', CLIENTS), querystring: CLIENT_QUERY }
  scope.get<{ Querystring: { local: boolean } }>(CLIENTS_PATH, viewing(clients), async ({ query: { local } }) =>
    local ? { items: await ownClients(), unavailable: [] } : operations.clients()
  )

  const members = about('Nodes, fragments with their leaders, gateways and the store', CLUSTER)
  scope.get(`${API}/cluster`, viewing(members), () => reportCluster(backend, key))
}

const PLAN_ANSWER = {
  ...PLAN,
  properties: { ...PLAN.properties, confirm: text('If a plan is dangerous: what has to be sent as `confirm`') }
}
export type PlanAnswer = ActionPlan & { readonly confirm?: string }

function actions(scope: FastifyInstance, operations: Operator): void {
  const answers = (summary: string) => ({
    ...about(summary, PLAN_ANSWER),
    params: XID_PARAM,
    response: { 200: PLAN_ANSWER, 409: { ...PLAN_ANSWER, description: 'The same with `refused`: nothing is done' } }
  })
  const answer = (reply: FastifyReply, action: Omit<Action, 'xid'>, plan: ActionPlan) =>
    reply
      .code(plan.refused ? 409 : 200)
      .send({ ...plan, ...(plan.dangerous && { confirm: phraseForOne(action, plan.xid) }) })

  const plan = { ...answers('Shows what an action would do, and changes nothing'), body: PLAN_BODY }
  scope.post<WithXid & { Body: Omit<Action, 'xid'> }>(
    `${API}/transactions/:xid/plan`,
    actionOptions(plan),
    async ({ params: { xid }, body }, reply) => answer(reply, body, await operations.plan(actionOf(xid, body)))
  )

  const act = { ...answers('Carries out an action'), body: ACT_BODY }
  scope.post<WithXid & { Body: TypeOf<typeof ACT_BODY> }>(
    `${API}/transactions/:xid/act`,
    actionOptions(act),
    async (request, reply) => {
      const { xid } = request.params
      const { reason, by, confirm, ...rest } = request.body
      const action = actionOf(xid, rest)
      const actor = { by: actorOf(request, by), reason, from: addressOf(request) }
      const objection = (plan: ActionPlan) =>
        [xid, plan.xid].some((one) => confirm === phraseForOne(action, one))
          ? null
          : unconfirmed(phraseForOne(action, plan.xid))
      return answer(reply, action, await operations.request(action, actor, objection))
    }
  )
}

/** Refuses fields that the action would ignore: a request to pause one branch must not pause the whole transaction. */
function actionOf(xid: string, rest: Omit<Action, 'xid'>): Action {
  const { action, branch, outcome, row } = rest
  if (action !== 'mark' && branch !== undefined) throw new Refused(400, `only mark has a branch, not ${action}`)
  if (!takesOutcome(action) && outcome !== undefined)
    throw new Refused(400, `only mark, declare and skip have an outcome, not ${action}`)
  if (action !== 'release' && row) throw new Refused(400, `only release has a row, not ${action}`)
  return { ...rest, xid }
}
