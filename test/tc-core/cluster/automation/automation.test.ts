// The rules of the automation: what they propose for a certain state and certain observations.
import test from 'ava'
import { Balance } from '../../../../tc-core/cluster/automation/balance.ts'
import { Repair } from '../../../../tc-core/cluster/automation/repair.ts'
import type { AutomationRule, Sample } from '../../../../tc-core/cluster/automation/rule.ts'
import { missingReplicas } from '../../../../tc-core/cluster/leadership/holders.ts'
import { ClusterState, SettingChanged } from '../../../../tc-core/cluster/metadata/cluster-state.ts'
import { become, join, leave } from '../../../../tc-core/cluster/metadata/placement.ts'
import type { FragmentLoad } from '../../../../tc-core/link/link-frames.ts'

const rules = { fragments: 8, lockParts: 1, replicas: 3 }

function clusterOf(...names: readonly string[]): ClusterState {
  const state = new ClusterState()
  for (const name of names)
    for (const effect of join(state, { name, link: `${name}:1`, http: `${name}:2` }, rules)) state.apply(effect)
  return state
}

function sample(more: Partial<Sample> = {}): Sample {
  return { me: 'a', now: 0, silent: new Map(), lost: new Map(), loads: new Map(), ...more }
}

/** Carries out what the rule proposes, and returns its event. */
function act(rule: AutomationRule, state: ClusterState) {
  const proposal = rule.propose(state, rules)
  for (const effect of proposal?.effects ?? []) state.apply(effect)
  return proposal?.event
}

const holders = (state: ClusterState) => [...new Set([...state.placement.values()].flat())].sort()

test('repair: a node that is gone for long enough is replaced, and only once', (t) => {
  const state = clusterOf('a', 'b', 'c', 'd')
  const rule = new Repair()
  rule.observe(sample({ lost: new Map([['c', 59_999]]) }))
  t.is(act(rule, state), undefined)
  rule.observe(sample({ lost: new Map([['c', 60_000]]) }))
  t.like(act(rule, state), { event: 'replace', subject: 'c' })
  t.is(state.members.get('c')!.role, 'replaced')
  t.deepEqual(holders(state), ['a', 'b', 'd'])
  t.true([...state.placement.values()].every((nodes) => nodes.length === 3))
  t.is(act(rule, state), undefined, 'another node has done the same')
})

test('repair: nodes that went together are replaced together, so no replica moves to a dead node', (t) => {
  const state = clusterOf('a', 'b', 'c', 'd', 'e')
  const rule = new Repair()
  rule.observe(
    sample({
      lost: new Map([
        ['b', 60_100],
        ['c', 59_000],
        ['d', 5_000]
      ])
    })
  )
  t.is(act(rule, state)!.subject, 'b, c')
  t.deepEqual(holders(state), ['a', 'd', 'e'])
})

test('repair: with replaceAfter=0, without a living member, and for nodes without replicas it does nothing', (t) => {
  const lost = new Map([
    ['b', 1e9],
    ['c', 1e9]
  ])
  const rule = new Repair()
  rule.observe(sample({ lost }))
  const off = clusterOf('a', 'b')
  off.apply({ type: SettingChanged.code, name: 'replaceAfter', value: 0 })
  t.is(act(rule, off), undefined)
  t.is(act(rule, clusterOf('b', 'c')), undefined, 'the observer may be a learner')
  const drained = clusterOf('a', 'b')
  for (const effect of become(drained, 'b', 'draining', rules)) drained.apply(effect)
  t.is(act(rule, drained), undefined)
})

test('repair: a replaced node takes itself in again, also when it starts again, and its operator may remove it', (t) => {
  const state = clusterOf('a', 'b', 'c', 'd')
  for (const effect of become(state, 'a', 'replaced', rules)) state.apply(effect)
  const again = join(state, { name: 'a', link: 'a:9', http: 'a:2' }, rules, true)
  t.deepEqual(holders(state), ['b', 'c', 'd'])
  t.true(leave(state, 'a', rules).length === 1, 'nothing is left to move')
  const rule = new Repair()
  rule.observe(sample())
  t.like(act(rule, state), { event: 'return', subject: 'a' })
  t.deepEqual(holders(state), ['a', 'b', 'c', 'd'])
  const restarted = clusterOf('a', 'b', 'c', 'd')
  for (const effect of [...become(restarted, 'a', 'replaced', rules), ...again]) restarted.apply(effect)
  t.is(restarted.members.get('a')!.role, 'member')
})

/** Lets the rule see the same load for a minute, wherever the fragments are led by then. */
function watch(rule: Balance, state: ClusterState, requests: readonly number[], from = 0): void {
  for (let now = from; now <= from + 65_000; now += 5_000) {
    const loads = requests.map((count, fragment) => {
      const load = { fragment, requests: count, lockMessages: 0, leader: state.candidatesOf(fragment)[0]! }
      return [fragment, load as FragmentLoad & { leader: string }] as const
    })
    rule.observe(sample({ now, loads: new Map(loads) }))
  }
}

const leads = (state: ClusterState) => Array.from({ length: 8 }, (_, fragment) => state.candidatesOf(fragment)[0])

test('balance: leads leave the busiest node one by one, until no move helps; then nothing moves any more', (t) => {
  const state = clusterOf('a', 'b', 'c')
  const rule = new Balance()
  // The fragments of one node have all the load.
  const busy = leads(state).map((leader) => (leader === 'a' ? 1_000 : 10))
  watch(rule, state, busy)
  t.is(act(rule, state)?.event, 'balance')
  t.is(act(rule, state), undefined, 'the move has to arrive first')
  let moves = 1
  for (let minute = 1; minute < 20; minute++) {
    watch(rule, state, busy, minute * 100_000)
    if (act(rule, state)) moves++
  }
  t.true(moves <= 3, `${moves} moves`)
  const spread = new Set(leads(state).filter((_, fragment) => busy[fragment] === 1_000))
  t.is(spread.size, Math.min(3, busy.filter((count) => count === 1_000).length), leads(state).join())
  const before = leads(state)
  const restart = join(state, { name: 'b', link: 'b:1', http: 'b:2' }, rules)
  t.deepEqual(restart, [], 'a restart does not undo it')
  for (const effect of join(state, { name: 'd', link: 'd:1', http: 'd:2' }, rules)) state.apply(effect)
  const moved = leads(state).filter((leader, fragment) => leader !== before[fragment] && leader !== 'd')
  // A lead may reach the new node by way of another, if no fragment is on both.
  t.true(moved.length <= 1, `a new node takes its share, and little else moves: ${before} ${leads(state)}`)
})

test('balance: nothing moves when it is quiet, even, switched off, or not settled', (t) => {
  const state = clusterOf('a', 'b', 'c')
  const uneven = leads(state).map((leader) => (leader === 'a' ? 1_000 : 10))
  const quiet = new Balance()
  watch(
    quiet,
    state,
    uneven.map((count) => count / 10)
  )
  t.is(act(quiet, state), undefined, 'quiet')
  const even = new Balance()
  watch(even, state, new Array(8).fill(1_000))
  t.is(act(even, state), undefined, 'three fragments on two nodes and two on the third: no move helps')
  const rule = new Balance()
  watch(rule, state, uneven)
  const silent = sample({ now: 70_000, silent: new Map([['b', 2_000]]), loads: new Map() })
  rule.observe(silent)
  t.is(act(rule, state), undefined, 'fragments without a leader')
  watch(rule, state, uneven, 100_000)
  state.apply({ type: SettingChanged.code, name: 'balanceAbove', value: 0 })
  t.is(act(rule, state), undefined, 'switched off')
})

test('missing replicas: a replaced node counts until it is removed, a drained one and a learner do not', (t) => {
  const state = clusterOf('a', 'b', 'c')
  const living = (...names: readonly string[]) => missingReplicas(state, 3, () => names)
  t.deepEqual(living('a', 'b', 'c'), [])
  t.deepEqual(living('a', 'c')[7], { fragment: 7, has: 2, wants: 3 })
  for (const effect of become(state, 'b', 'replaced', rules)) state.apply(effect)
  t.is(living('a', 'c').length, 8)
  for (const effect of leave(state, 'b', rules)) state.apply(effect)
  t.deepEqual(living('a', 'c'), [])
  for (const effect of become(state, 'c', 'learner', rules)) state.apply(effect)
  t.deepEqual(living('a', 'c'), [])
  t.is(living('c').length, 8)
})
