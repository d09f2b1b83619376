// Repair for nodes whose names last only as long as their processes, and for fragments without a living replica.
import test from 'ava'
import { Repair } from '../../../../tc-core/cluster/automation/repair.ts'
import { ClusterState } from '../../../../tc-core/cluster/metadata/cluster-state.ts'
import { join } from '../../../../tc-core/cluster/metadata/placement.ts'

const rules = { fragments: 1, lockParts: 1, replicas: 2 }

function clusterOf(...names: string[]) {
  const state = new ClusterState()
  for (const name of names)
    for (const effect of join(state, { name, link: `${name}:1`, http: '' }, rules)) state.apply(effect)
  const nodes = names.map((me) => {
    const rule = new Repair()
    return (ms = 0, ...gone: string[]) => {
      rule.observe(
        { me, now: 0, silent: new Map(), loads: new Map(), lost: new Map(gone.map((name) => [name, ms])) },
        state
      )
      const proposal = rule.propose(state, rules)
      for (const effect of proposal?.effects ?? []) state.apply(effect)
      return proposal?.event.event
    }
  })
  return { state, firstSees: nodes[0]!, lastSees: nodes.at(-1)! }
}

for (const [prefix, ms] of [
  ['peer:', 600],
  ['node-', 5_000]
] as const)
  test(`a fragment moves when all its nodes, named ${prefix}…, are gone for ${ms} ms`, (t) => {
    const [a, b] = [`${prefix}a`, `${prefix}b`]
    const { state, lastSees } = clusterOf(a, b, 'c')
    t.deepEqual([lastSees(ms, a), lastSees(ms - 1, a, b), lastSees(ms, a, b)], [undefined, undefined, 'replace'])
    t.deepEqual(state.candidatesOf(0), ['c'])
  })

test('a peer that is gone is removed, and joins again if it was only paused', (t) => {
  const { state, firstSees, lastSees } = clusterOf('peer:a', 'b')
  t.deepEqual(
    [firstSees(10_000, 'b'), lastSees(9_999, 'peer:a'), lastSees(10_000, 'peer:a')],
    [undefined, undefined, 'leave']
  )
  t.deepEqual([...state.members.keys()], ['b'])
  t.is(firstSees(), 'return')
  t.deepEqual(state.candidatesOf(0), ['b', 'peer:a'])
})
