// Sentences decide the kind of an outage only if its process sends no kind.
import test from 'ava'
import { outageOf, storeFailureIn } from '../../../plugin/problems/outage-kind.ts'

test('the kind that a process sends counts, whatever its text says', (t) => {
  const text = 'it takes no writes: etcd 10.0.0.1:2379: its database is full'
  t.is(outageOf(text, undefined), 'full')
  t.is(outageOf(text, 'locked'), 'locked')
  t.is(outageOf(text, 'of a later version'), 'other')
  t.is(storeFailureIn(text, 'own'), undefined)
})
