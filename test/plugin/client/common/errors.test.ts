// An app can load the client twice, from both of our packages. Each copy must know the errors of the other.
import test from 'ava'
import { NotInstalled } from '../../../../plugin/client/at/common/engine.ts'
import * as own from '../../../../plugin/client/common/errors.ts'

const other: typeof own = await import(`${import.meta.resolve('../../../../plugin/client/common/errors.ts')}?copy`)

test('instanceof accepts the errors of another copy of the client, and no others', (t) => {
  class Hopeless extends other.NeedsOperator {}
  const errors = [new other.SeataError('SEATA_TIMEOUT', ''), new other.NeedsOperator(), new Hopeless()]
  const strangers = [Object.assign(new Error(), { name: 'NeedsOperator' }), 'NeedsOperator', null, undefined]
  const matches = (type: new (...args: never[]) => unknown) =>
    [...errors, ...strangers].flatMap((error, i) => (error instanceof type ? i : []))
  t.not(other.NeedsOperator, own.NeedsOperator)
  t.deepEqual([own.SeataError, own.NeedsOperator, Hopeless, NotInstalled].map(matches), [[0], [1, 2], [2], []])
  t.true(own.hasCode(errors[0], 'SEATA_TIMEOUT'))
})
