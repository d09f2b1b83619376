// Problems name the process that has them.
import test from 'ava'
import { findProblems } from '../../../plugin/problems/rules.ts'
import { Departures, LOST_MS } from '../../../tc-core/cluster/neighbors/departures.ts'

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
