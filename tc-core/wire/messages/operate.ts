// What operators ask of a fragment. Only gateways send it; a client that does is refused. See operator/operator.ts for
// the JSON.
import { str32 } from '../../base/fields.ts'
import { schema } from '../../base/schema.ts'

export const Operate = schema(1001, 'operate', { json: str32 })
export const OperateResult = schema(1002, 'operateResult', { json: str32 })
