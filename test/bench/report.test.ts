// How the bench computes its figures, and what its gate takes for a loss.
import test from 'ava'
import { isLoss, percentile, spreadOf, variation } from './report.ts'
import type { Round } from './round.ts'

test('the finished rate spreads a late phase two over the whole time of the load', (t) => {
  const round = { server: 'a', txPerSecond: 900, warmup: 2, seconds: 8, owedSeconds: 5 } as Round
  t.is(spreadOf([round], 'a', 'finished tx/s')!.median, 600)
})

test('percentiles and the variation, where a stall has no percentile', (t) => {
  t.is(
    percentile(
      Array.from({ length: 200 }, (_, i) => 200 - i),
      0.99
    ),
    198
  )
  t.is(percentile([], 0.99), null)
  t.is(variation([90, 110]), 0.1)
})

test('a loss that nearly every round shows is one', (t) => {
  t.true(isLoss([0.7, 0.72, 0.69, 0.8, 0.71, 0.7, 0.95, 0.7], 0.85))
})

test('rounds that say anything show no loss, whatever their median is', (t) => {
  t.false(isLoss([2.1, 1.2, 0.6, 0.8, 0.4, 0.8, 0.5, 1.3], 0.85))
})

test('what is as fast as before, or faster, has lost nothing', (t) => {
  t.false(isLoss([1, 1.02, 0.97, 0.9], 0.85))
  t.false(isLoss([], 0.85))
})
