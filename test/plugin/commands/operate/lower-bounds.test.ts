// The screen of `status` says which of its numbers are only lower bounds.
import test from 'ava'
import { statusScreen } from '../../../../plugin/commands/operate/status-views.ts'

const NOW = 100_000

function lineOf(name: string, parts: object): string {
  const cluster = { store: '', stores: [], members: [], fragments: [], gateways: [] }
  const screen = statusScreen({ at: 'here', cluster, errors: {}, ...parts } as never, [], NOW)
  return screen.find((line) => line.startsWith(name))!.slice(14)
}

test('the counts of transactions and rows are lower bounds if a part has not answered', (t) => {
  const whole = { stages: { open: 2 }, locks: 3, oldest: { begun: NOW - 5_000 } }
  const reasons = ['fragment 1 has no leader']
  for (const [change, expected] of [
    [{}, '2 open; locked rows: 3; oldest: 5s'],
    [{ reasons }, 'at least 2 open; locked rows: at least 3; oldest: at least 5s'],
    [{ reasons, locks: 0 }, 'at least 2 open; locked rows: not known; oldest: at least 5s'],
    [{ reasons, stages: {} }, 'not known: fragment 1 has no leader'],
    [{ lacksJavaLocks: true }, '2 open; locked rows: at least 3; oldest: 5s']
  ] as const)
    t.is(lineOf('transactions', { overview: { ...whole, ...change } }), expected)
})

test('a p99 in the last bucket is a lower bound', (t) => {
  const p99Of = (p99: number) =>
    lineOf('last minute', { rates: { items: [{ begun: 1, rolledBack: 0, failures: 0, p99 }] } }).split('; ')[1]
  t.deepEqual([p99Of(50), p99Of(3_600_000)], ['p99 up to 50.0 ms', 'p99 at least 3600000.0 ms'])
})

test('the conflicts of the hot row are a lower bound if the ranking lacks some', (t) => {
  const rows = [{ resource: 'db', table: 'stock', key: '1', refusals: 2, holder: 'x' }]
  const hotOf = (refusals: number) => lineOf('hot row', { conflicts: { refusals, rows, holders: [], unavailable: [] } })
  t.regex(hotOf(2), /: 2 conflicts/)
  t.regex(hotOf(3), /: at least 2 conflicts/)
})
