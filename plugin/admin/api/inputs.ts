// What the HTTP API is asked, as JSON schemas.

import { MAX_REASON } from '../../../tc-core/base/audit.ts'
import { ACTIONS, STAGES } from '../../../tc-core/link/operator.ts'
import { withBody } from '../../http/body.ts'
import { flag, object, oneOf, text, time, whole } from '../../http/schema.ts'

export const MAX_LIMIT = 1_000

/** Larger numbers, such as 1e999, would not arrive as they are. */
const SAFE = { maximum: Number.MAX_SAFE_INTEGER }

/** A TransactionFilter. */
const filter = {
  xid: text('The whole XID'),
  application: text('Part of the name of the application'),
  group: text('Part of the transaction group'),
  name: text('Part of the name of the transaction'),
  stage: oneOf(STAGES, 'Where it is on its way'),
  status: text("Seata's name of the status, for example RollbackFailed"),
  resource: text('Part of the id of a resource of its branches'),
  row: text('A locked row: the whole primary key, or table:key'),
  from: time('Begun at this time or later', SAFE),
  to: time('Begun before this time', SAFE),
  olderThan: whole('Open or undecided for at least this long (ms)', SAFE)
}

const limit = whole('How many items at most', { minimum: 1, maximum: MAX_LIMIT, default: 100 })

export const LIST_QUERY = object({}, 'Which transactions', {
  ...filter,
  ended: flag('Ended transactions instead of live ones', { default: false }),
  limit,
  after: text('`next` of the page before')
})

export const LOCK_QUERY = object({}, 'Which rows', {
  xid: text('XID of the transaction that holds them'),
  resource: text('Part of the id of the resource'),
  table: text('Part of the name of the table'),
  key: text('The whole primary key'),
  limit
})

export const CLIENT_QUERY = object({}, 'Which clients', {
  local: flag('Only those of this gateway', { default: false })
})

export const STREAM_QUERY = object({}, 'What to watch', {
  xid: text('Also send this transaction whenever it changes')
})

/** The prefix of our routes may have further parameters. */
export const XID_PARAM = {
  ...object({ xid: text('Id of the transaction, percent-encoded') }, 'Path'),
  additionalProperties: true
}

/** The key of a row can be long, but a message that is too large would end the link to the node. */
const ACTION_BYTES = 1024 * 1024

/** The options of a route that acts on transactions. */
export function actionOptions<S extends { readonly body: object }>(schema: S) {
  return { ...withBody({ schema: schema.body, bytes: ACTION_BYTES, needsType: true }), schema }
}

const OUTCOMES = ['committed', 'rolled-back'] as const
const outcome = oneOf(OUTCOMES, 'For mark: what the data are now. It must be what was decided')
const reason = text('Why. Everybody who looks at the transaction sees it', { minLength: 1, maxLength: MAX_REASON })
const by = text('Who acts; the IP address of the caller if it is missing', { minLength: 1, maxLength: 200 })

const planned = {
  branch: text('For mark: only this branch'),
  outcome,
  row: object(
    { resource: text('Id of the resource'), table: text('Name of the table'), key: text('Primary key') },
    'For release: the row'
  )
}
const action = oneOf(
  ACTIONS,
  'retry: call the RMs now, also if the transaction was given up. pause, resume: stop and continue phase two. rollback: roll back an open transaction. mark: the data were repaired by hand. give-up: nobody will repair them, and the transaction is forgotten. release: free one row'
)

export const PLAN_BODY = object({ action }, 'An action', planned)
export const ACT_BODY = object({ action, reason }, 'An action, and why', {
  ...planned,
  by,
  confirm: text('The XID again. Needed if the plan is dangerous')
})

/** An empty text fits everything. Whoever acts and has forgotten a variable in a script does not mean that. */
const notEmpty = Object.fromEntries(
  Object.entries(filter).map(([name, one]) => [name, one.type === 'string' ? { ...one, minLength: 1 } : one])
)

export const MANY_BODY = object(
  {
    action: oneOf(
      ACTIONS.filter((name) => name !== 'release'),
      'As for one transaction'
    ),
    filter: { ...object({}, 'All live transactions that fit', notEmpty), minProperties: 1 }
  },
  'An action on all transactions that fit',
  {
    outcome,
    dryRun: flag('Only count them', { default: false }),
    expected: whole('How many fit, as the dry run said. Otherwise nothing is done'),
    reason,
    by,
    confirm: text('`confirm` of the dry run, if it has one')
  }
)
