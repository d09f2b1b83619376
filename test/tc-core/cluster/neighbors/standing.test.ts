// Whether a node may serve, case by case.
import test from 'ava'
import { type Standing, type StandingView, standingOf } from '../../../../tc-core/cluster/neighbors/standing.ts'

const HEALTHY: StandingView = {
  hasOtherData: false,
  outranked: 'no',
  mayBeOutranked: false,
  isRemoved: false,
  awaitsMembers: false
}

const CASES: readonly (readonly [Partial<StandingView>, Standing['leads'], changesMembers: boolean])[] = [
  [{}, 'claim', true],
  [{ isRemoved: true }, 'claim', true],
  [{ mayBeOutranked: true }, 'keep', true],
  [{ outranked: 'briefly' }, 'keep', true],
  [{ awaitsMembers: true }, 'keep', false],
  [{ awaitsMembers: true, outranked: 'briefly' }, 'keep', false],
  [{ outranked: 'lastingly' }, 'release', false],
  [{ outranked: 'lastingly', isRemoved: true }, 'release', true],
  [{ outranked: 'lastingly', isRemoved: true, awaitsMembers: true }, 'release', false],
  [{ hasOtherData: true }, 'release', false],
  [{ hasOtherData: true, outranked: 'lastingly', isRemoved: true }, 'release', false]
]

test('the standing of a node follows from its data, its rank and the members that it awaits', (t) => {
  for (const [facts, leads, changesMembers] of CASES)
    t.deepEqual(standingOf({ ...HEALTHY, ...facts }), { leads, changesMembers }, JSON.stringify(facts))
})
