// The JSON schemas of the requests and answers of the routes for services.
import { flag, object, oneOf, type TypeOf, text, whole } from '../../tc-core/base/json-schema.ts'

const XID = text('Id of the transaction. Send it to other services in the headers TX_XID and Seata-Xid')

export const BEGIN_BODY = object({}, 'A new transaction', {
  name: text('Shown to operators', { minLength: 1, maxLength: 128, default: 'default' }),
  timeout: whole('It is rolled back if it is still open after this time (ms)', {
    minimum: 1,
    maximum: 2 ** 31 - 1,
    default: 60_000
  })
})

export const BEGUN = object({ xid: XID }, 'The transaction has begun')

export const BRANCH_BODY = object(
  { participant: text('Its name in the file of participants', { maxLength: 100 }) },
  'A new branch',
  { data: { description: 'Any JSON. The callback contains it' } }
)

export const REGISTERED = object({ branchId: text('Id of the branch: a 64-bit number') }, 'The branch is registered')

const state = {
  xid: XID,
  outcome: oneOf(['open', 'committed', 'rolled-back', 'unknown'], 'With `unknown`, it may have ended in either way'),
  settled: flag('All branches have carried out the decision'),
  needsOperator: flag('A branch cannot carry out the decision')
}
const error = { error: text('The reason'), code: text('Such as SEATA_ROLLED_BACK') }

export const STATE = object(state, 'What the coordinator knows')
export type State = TypeOf<typeof STATE>

export const failure = (description: string) => object(error, description, { xid: XID })
export const failureWithState = (description: string) => object({ ...error, ...state }, description)
