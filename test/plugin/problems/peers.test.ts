// Problems name the process that has them.
import test from 'ava'
import { storesOf } from '../../../plugin/admin/api/cluster.ts'
import { findProblems } from '../../../plugin/problems/rules.ts'
import { Departures, LOST_MS } from '../../../tc-core/cluster/peers/departures.ts'

const store = { store: 0, url: '', fragments: [0], members: [], spare: null, usedBytes: null, quotaBytes: null }

test('a store that only one peer has lost names that peer', (t) => {
  const detailsWith = (...troubles: (string | null)[]) => {
    const stores = storesOf(troubles.map((trouble, i) => ({ name: `peer:${i}`, stores: [{ ...store, trouble }] })))
    return findProblems({ stores }).map(({ detail }) => detail)
  }
  t.deepEqual(detailsWith(null, 'no answer'), ['only for peer:1: no answer'])
  t.deepEqual(detailsWith('no answer', 'no answer'), ['no answer'])
})

test('a lost peer is a problem for as long as only one is left, and one that has stopped is none', (t) => {
  let now = 0
  const departures = new Departures({ steady: () => now })
  for (const name of ['killed', 'stopped'])
    departures.left(name, { name, transaction: name, control: name }, name === 'killed', true)
  const problemsWith = (...linked: string[]) =>
    findProblems({ gateways: [departures.seen(linked)] }).map(({ subject }) => subject)
  t.deepEqual(problemsWith('a', 'b'), ['peer killed'])
  now = 10 * LOST_MS
  t.deepEqual([problemsWith('a'), problemsWith('a', 'b')], [['peer killed'], []])
})
