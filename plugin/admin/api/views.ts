// What the HTTP API answers, as JSON schemas. The types are in tc-core/link/operator.ts and gateway/operations/operations.ts; a test compares both.
import { ACTIONS, STAGES } from '../../../tc-core/link/operator.ts'
import { flag, list, object, oneOf, orNull, text, time, whole } from '../../http/schema.ts'

const XID = text('Id of the transaction')
const BRANCH = text('Id of a branch')

const row = {
  resource: text('Id of the resource, for AT the URL of the database'),
  table: text('Name of the table'),
  key: text('Primary key of the row; the parts of a composed one are separated by _')
}

const cause = object(
  {
    kind: oneOf(
      ['requested', 'lock-conflict', 'branch-failed', 'timeout', 'refused-commit', 'engine', 'operator', 'unknown'],
      'requested: by the TM. lock-conflict, branch-failed: by the TM, after a branch did not get a row or its work failed. timeout: nobody decided in time. refused-commit: a branch could not commit. engine: by the engine of a saga. operator: by a person. unknown: the leader of that time is gone'
    )
  },
  'Why the transaction was decided as it was',
  {
    branch: text('The branch that caused it'),
    row: text('The row that was locked, as table:key'),
    holder: text('XID of the transaction that had the row'),
    by: text('The operator'),
    reason: text('The reason that the operator gave')
  }
)

const summary = {
  xid: XID,
  application: text('Application that began it'),
  group: text('Its transaction group'),
  name: text('Name of the transaction, mostly the method that began it'),
  status: text("Seata's name of the status"),
  stage: oneOf(STAGES, 'Where it is on its way. failed: phase two was given up, and somebody has to act'),
  begun: time('When it began'),
  timeout: whole('Its timeout, counted from begun (ms)'),
  ended: orNull(time('When it ended; null while it is live')),
  cause: orNull(cause),
  branches: whole('How many branches it has'),
  attempts: whole('How often phase two was tried without success'),
  trouble: text("The RM's last message, or why it could not be asked; empty if all is well")
}

const server = {
  server: text('The Java servers that serve it; missing if our own nodes do. It can only be shown here')
}

export const SUMMARY = object(summary, 'A transaction in a list', server)

const branch = object(
  {
    id: BRANCH,
    mode: text('AT, TCC, SAGA, XA or SAGA_ANNOTATION'),
    status: text("Seata's name of the status"),
    resource: row.resource,
    client: text('application:ip:port of the connection that registered it'),
    rows: list(object({ table: row.table, key: row.key }, 'A row'), 'The first of its locked rows'),
    rowCount: whole('How many rows it has locked'),
    applicationData: text('The first part of its application data'),
    done: flag('Phase two is complete for it'),
    calls: whole('How often its RM was called'),
    called: flag('The RM has the call and has not answered yet'),
    lastAnswer: orNull(
      object(
        { at: time('When'), status: text("Seata's name of the status"), text: text('Message of the RM') },
        'What the RM last answered, or why it could not be asked'
      )
    )
  },
  'A branch'
)

const event = object(
  {
    at: time('When'),
    kind: oneOf(
      [
        'begin',
        'register',
        'refused',
        'report',
        'decision',
        'call',
        'answer',
        'no-answer',
        'failed',
        'action',
        'leader',
        'end'
      ],
      'register, refused, report: requests of an RM. call, answer, no-answer: phase two of a branch. failed: given up. action: by an operator. leader: another node took over, and knows no times from before'
    )
  },
  'Something that happened to the transaction',
  {
    branch: BRANCH,
    status: text('New status, of the transaction or the branch'),
    text: text('Message of the RM, XID of the transaction that held the row, or operator and reason')
  }
)

export const TRANSACTION = object(
  {
    ...summary,
    trace: text("Id of the client's trace; empty if there is none"),
    branchList: list(branch, 'Its branches'),
    events: list(event, 'What happened, in the order of time'),
    nextAttempt: orNull(time('When phase two is tried again; null if it is not')),
    missing: list(text('Id of a resource'), 'Resources for which no RM is connected'),
    actions: list(oneOf(ACTIONS, 'An action'), 'What an operator can do now')
  },
  'A transaction with its branches and events',
  server
)

const incomplete = {
  unavailable: list(whole('Number of a fragment'), 'Fragments that did not answer. What they know is missing here')
}
const reasons = { reasons: list(text('A reason'), 'Why they did not answer') }

export const PAGE = object(
  {
    items: list(SUMMARY, 'The newest first'),
    matches: orNull(whole('How many fit, on all pages; null for ended ones')),
    next: orNull(text('Value of `after` for the next page; null if this is the last one')),
    ...incomplete
  },
  'A page of transactions',
  reasons
)

export const OVERVIEW = object(
  {
    stages: object(
      {},
      'Live transactions by stage',
      Object.fromEntries(STAGES.map((s) => [s, whole(`In stage ${s}`)]))
    ),
    locks: whole('Locked rows'),
    failed: list(SUMMARY, 'Transactions that need a person, the oldest first, at most 100'),
    retrying: list(SUMMARY, 'Phase two has been tried for long, the oldest first, at most 100'),
    oldest: orNull(SUMMARY),
    ...incomplete
  },
  'The state of all transactions',
  reasons
)

const lock = object(
  {
    ...row,
    xid: text('Transaction that holds the row'),
    branch: text('Branch that holds it'),
    waiting: list(
      object(
        { xid: XID, at: time('The last time'), count: whole('How often') },
        'A transaction that was refused the row'
      ),
      'Refused requests for this row, the newest first'
    )
  },
  'A locked row'
)

export const LOCKS = object(
  { items: list(lock, 'Locked rows'), matches: whole('How many fit'), ...incomplete },
  'Locked rows',
  reasons
)

const client = object(
  {
    gateway: text('Name of the gateway'),
    application: text('Name of the application'),
    group: text('Its transaction group'),
    address: text('ip:port'),
    role: oneOf(['TM', 'RM'], 'TM: it begins transactions. RM: it does the work of branches'),
    version: text("Version of Seata's client; empty if it did not say"),
    resources: list(text('Id of a resource'), 'Resources that it serves, as RM'),
    requests: whole('Requests that wait for an answer'),
    calls: whole('Phase-two calls that it has not answered'),
    since: time('When it connected')
  },
  'A connected client. TM and RM of one process have a connection each'
)

export const CLIENTS = object(
  { items: list(client, 'Connected clients'), unavailable: list(text('Name'), 'Gateways that did not answer') },
  'The clients of all gateways'
)

export const PLAN = object(
  {
    xid: XID,
    refused: orNull(
      object({ code: text('Stable code'), text: text('The reason in English') }, 'Why the action is not possible')
    ),
    dangerous: flag('Data can become wrong: the XID has to be sent as `confirm`'),
    status: object({ before: text('Status now'), after: text('Status right after the action') }, "Seata's names"),
    branches: list(
      object(
        {
          id: BRANCH,
          mode: text('AT, TCC, SAGA, XA or SAGA_ANNOTATION'),
          resource: row.resource,
          fate: oneOf(
            ['called', 'forgotten', 'kept'],
            'called: its RM is asked again. forgotten: it never will be. kept: nothing changes for now'
          ),
          remains: oneOf(
            ['undo-log', 'prepared', 'reserved', 'changes', 'nothing'],
            'What stays in its database or service: a record of undo_log, a prepared XA transaction, a TCC reservation, or changes'
          )
        },
        'What happens to a branch'
      ),
      'Branches that the action is about'
    ),
    rows: list(object(row, 'A row'), 'The first of the rows that become free'),
    rowCount: whole('How many rows become free')
  },
  'What the action does'
)
