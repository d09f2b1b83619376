// The load is sampled at the interval that the cluster has set, although ticks are seldom on time.
import test from 'ava'
import { Automation, type AutomationOptions } from '../../../../tc-core/cluster/automation/automation.ts'
import { ClusterState, NodeJoined, SettingChanged } from '../../../../tc-core/cluster/metadata/cluster-state.ts'
import { AUTOMATION_PROTOCOL, OLDEST_PROTOCOL } from '../../../../tc-core/link/protocol.ts'
import { random } from '../../core/random.ts'

test('each fragment is sampled at the configured interval, also after a change', (t) => {
  const r = random(1)
  const state = new ClusterState()
  state.protocol = AUTOMATION_PROTOCOL
  let now = 0
  const led = [1, 5].map((fragment) => ({ fragment, transactions: 0, maxTransactions: 1, locks: 0, requests: 0 }))
  const automation = new Automation({
    ...{ name: 'n1', automationRules: [], led: () => led, busy: () => 0, missing: () => [], announce: () => {} },
    ...{ runtime: { steady: () => now }, cluster: { isMember: true, log: { state } }, peers: { all: [] } },
    changesMembers: () => true,
    crowding: () => 'none'
  } as unknown as AutomationOptions)
  for (const interval of [200, 5_000, 100]) {
    state.apply({ type: SettingChanged.code, name: 'sampleInterval', value: interval })
    const before = automation.sampled.get(5) ?? 0
    const until = now + 60_000
    while (now < until) {
      now += 50 + r.below(20)
      automation.tick()
    }
    const expected = 60_000 / interval
    const samples = automation.sampled.get(5)! - before
    t.true(Math.abs(samples - expected) <= 0.05 * expected + 1, `${samples} samples every ${interval} ms`)
  }
  t.is(automation.sampled.get(1), automation.sampled.get(5))
})

test('before its upgrade is confirmed, a cluster knows who is silent, and does nothing about it', (t) => {
  const state = new ClusterState()
  state.protocol = OLDEST_PROTOCOL
  for (const name of ['n1', 'n2']) state.apply({ type: NodeJoined.code, name, link: `${name}:1`, http: `${name}:2` })
  let now = 1_000
  const unused = () => t.fail('nothing may be watched, counted or sent')
  const automation = new Automation({
    ...{ name: 'n1', led: unused, missing: unused, announce: unused, runtime: { steady: () => now } },
    ...{ cluster: { isMember: true, log: { state } }, peers: { all: [], get: () => undefined } },
    heartbeats: { heard: () => {}, state: () => 'unknown', watch: unused, beat: unused }
  } as unknown as AutomationOptions)
  for (; now <= 91_000; now += 1_000) automation.tick()
  t.is(automation.silence('n2'), 91_000)
  t.is(automation.silence('n1'), 0)
})
