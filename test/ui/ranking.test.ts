// The Overview proposes a concurrency limit only where one can help.
import test from 'ava'
import { load } from './web.ts'

test('a limit is proposed for a name that several blocking transactions share, and not for a single job', async (t) => {
  const { nameToLimit } = await load('parts/ranking.js')
  const among = (...names: (string | null)[]) => nameToLimit(names.map((name) => ({ transaction: name && { name } })))
  t.is(among('nightly-repricing', 'reduce-stock'), undefined)
  t.is(among('nightly-repricing', null, null, 'purchase(int)', 'purchase(long)'), 'purchase')
  t.is(among('nightly-repricing', null, null), '')
})
