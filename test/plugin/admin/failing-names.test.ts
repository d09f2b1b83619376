// Which names the first line of `status` and the console mentions, and over which period.
import test from 'ava'
import { failingNames } from '../../../plugin/admin/traces/failing-names.ts'
import type { Dashboard } from '../../../plugin/admin/traces/views.ts'

/** The rollbacks and all transactions of the current minute, with the minute before, and with ten minutes. */
type Counts = `${number}/${number} ${number}/${number} ${number}/${number}`

async function find(counts: Readonly<Record<string, Counts>>) {
  const { items, matches } = await failingNames({
    async figures(range) {
      const names = Object.entries(counts).map(([name, text]) => {
        const [rolledBack, count] = text.split(' ')[[1, 60_000, 600_000].indexOf(range)]!.split('/').map(Number)
        return { name, rolledBack, count } as Dashboard['names'][number]
      })
      return { from: 0, to: range, names: names.filter(({ count }) => count > 0), reasons: [] }
    },
    causes: async () => ({ items: [], examined: 0, sampled: true }),
    isIntended: (name) => name === 'preview'
  })
  return { matches, shown: items.map(({ name, rolledBack, count }) => `${name} ${rolledBack}/${count}`).join(', ') }
}

test('a name needs over half of its transactions, and 20, in the shortest period that has enough', async (t) => {
  for (const [counts, expected] of [
    ['21/40 21/900 21/900', 'buy 21/40'],
    ['20/40 900/920 900/920', ''],
    ['0/39 41/80 41/900', 'buy 41/80'],
    ['0/0 21/40 21/900', 'buy 21/40'],
    ['0/0 20/39 20/900', 'buy 20/39'],
    ['0/0 19/19 19/900', ''],
    ['1/1 2/2 20/39', 'buy 20/39'],
    ['1/1 2/2 19/19', ''],
    ['0/1 0/2 30/32', '']
  ] as const)
    t.is((await find({ buy: counts })).shown, expected, counts)
})

test('the three names with the most rollbacks are listed, the others counted, and intended ones left out', async (t) => {
  const all = (n: number): Counts => `${n}/${n} ${n}/${n} ${n}/${n}`
  t.deepEqual(await find({ a: all(50), b: all(80), c: all(60), d: all(70), preview: all(90) }), {
    matches: 4,
    shown: 'b 80/80, d 70/70, c 60/60'
  })
})
