// The kinds of outages that other processes report.
import test from 'ava'
import { outageOf, storeFailureOf } from '../../../plugin/problems/outage-kind.ts'

test('the kind that a process sends counts, also one that only a later version knows', (t) => {
  t.is(outageOf('locked'), 'locked')
  t.is(outageOf('of a later version'), 'other')
  t.is(outageOf(undefined), 'unreachable')
  t.is(storeFailureOf('own'), undefined)
})
