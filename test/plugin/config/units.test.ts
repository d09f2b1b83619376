// Sizes and durations with a unit, in our own options.
import test from 'ava'
import { configure } from '../../../plugin/config/config.ts'
import { OPTIONS } from '../../../plugin/config/options/options.ts'

const MEANS: Readonly<Record<string, Readonly<Record<string, number>>>> = {
  historyBytes: { '64MB': 2 ** 26, '64 MiB': 2 ** 26, '1Gi': 2 ** 30, '1.5kb': 1536, '5B': 5, '0MB': 0, '7': 7 },
  retryPeriod: { '30s': 30_000, '1.1s': 1100, '250ms': 250, '2m': 120_000, '1H': 3_600_000, PT1M30S: 90_000 },
  maxCommitRetryTimeout: { '-1ms': -1, P1D: 86_400_000 },
  snapshotInterval: { '10m': 600, '2000ms': 2, '90': 90 },
  historyDays: { '7d': 7, '48h': 2 }
}

test('a value is converted to the unit of its option', (t) => {
  for (const [key, values] of Object.entries(MEANS))
    for (const [text, value] of Object.entries(values))
      t.like(configure({ [key]: text }, 'start'), { [key]: value }, text)
})

test('a unit of another kind, a fraction and an ambiguous number are refused', (t) => {
  const wrong = {
    historyBytes: ['5s', '1.000MB', '0.5B', '9999999TB'],
    retryPeriod: ['1MB', '1ms', 'PT', '5constructor'],
    historyDays: ['36h'],
    port: ['8k']
  }
  for (const [key, texts] of Object.entries(wrong))
    for (const text of texts)
      t.throws(() => configure({ [key]: text }, 'start'), { message: /but must be a whole number/ }, text)
})

test('every option that is described as a size or a duration has a unit', (t) => {
  for (const option of OPTIONS)
    if (option.type === 'integer')
      t.is(option.unit !== undefined, /\b(ms|seconds|days|bytes)\b/i.test(option.doc), option.key)
})
