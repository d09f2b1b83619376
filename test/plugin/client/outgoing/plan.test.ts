// What counts as a write that no rollback undoes. transports.test.ts has the plans as the transports carry them out.
import test from 'ava'
import { planCall } from '../../../../plugin/client/outgoing/plan.ts'

const place = { kind: 'working', transaction: { xid: 'own' }, isInPhaseOne: false }
const isOutsideWrite = (method: string, xids: string[] = []) =>
  planCall(place as never, { method, xids, isListed: false, canWait: true }).outsideWriteOf !== undefined

test('every method but the three for reading is a write, however it is spelled', (t) => {
  const writes = ['POST', 'put', 'PATCH', 'DELETE']
  const all = ['GET', 'HEAD', 'options', ...writes]
  t.deepEqual(
    all.filter((method) => isOutsideWrite(method)),
    writes
  )
})

test('a write is undone if any of its headers has the XID', (t) => {
  for (const xids of [['own'], ['own', 'other'], ['other', 'own']]) t.false(isOutsideWrite('POST', xids))
  t.true(isOutsideWrite('POST', ['other', 'other']))
})
