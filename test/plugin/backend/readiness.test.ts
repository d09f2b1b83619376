// When a gateway or a peer takes clients, and what clients and discovery notice of that.
import test from 'ava'
import type { ClientSession } from '../../../gateway/clients/client-session.ts'
import { Door } from '../../../gateway/clients/door.ts'
import { LATER } from '../../../gateway/clients/registration.ts'
import { Metadata } from '../../../gateway/discovery/metadata.ts'
import { Readiness, STARTING } from '../../../plugin/backend/readiness.ts'
import { DIAL_MS, PARK_MS } from '../../../tc-core/link/failover-times.ts'
import { TestClock } from '../../support/clock.ts'

const SERVED = { hasLeader: true, linked: ['own'], silent: ['b'] }

test('a peer that starts takes clients once it reaches a leader or another node', (t) => {
  const whyNot = (hasLeader: boolean, ...linked: string[]) =>
    new Readiness(new TestClock(), 'own').whyNot({ hasLeader, linked, silent: [] })
  t.deepEqual(
    [whyNot(false), whyNot(false, 'own'), whyNot(true, 'own'), whyNot(false, 'own', 'b')],
    [STARTING, STARTING, null, null]
  )
})

test('without a leader, it keeps its clients unless half of the nodes are silent', (t) => {
  const cases: [string, string[], string[], boolean][] = [
    ['the store is down for all', ['own', 'b'], [], true],
    ['the other peer is dead too', ['own'], [], true],
    ['one of three has vanished too', ['own', 'b'], ['c'], true],
    ['a peer is cut off', ['own'], ['b'], false],
    ['a gateway is cut off', [], ['b', 'c'], false]
  ]
  for (const [what, linked, silent, keeps] of cases) {
    const clock = new TestClock()
    const readiness = new Readiness(clock, 'own')
    const reach = { hasLeader: false, linked, silent }
    t.deepEqual([readiness.whyNot(SERVED), readiness.whyNot(reach)], [null, null], 'a failover is no reason')
    clock.skip(DIAL_MS)
    t.is(readiness.whyNot(reach) === null, keeps, what)
    t.is(readiness.whyNot(SERVED), null)
  }
})

test('a limited number of registrations wait for the first seconds of a start, and later ones are refused', async (t) => {
  const clock = new TestClock()
  const door = new Door(() => STARTING, clock)
  let retries = 0
  const register = () => door.refuseRegistration({} as ClientSession, () => retries++)
  t.is(Array.from({ length: 1_001 }, register).filter((answer) => answer === LATER).length, 1_000)
  await clock.advance(100)
  t.is(register(), LATER)
  await clock.advance(PARK_MS)
  t.is(retries, 1_001)
  t.regex(String(register()), /takes no clients now: it is starting/)
})

const gateway = (name: string) => ({ name, transaction: `${name}:8091`, control: `${name}:7091` })
function listed(metadata: Metadata): string[] {
  const { nodes } = metadata.cluster('', 'client') as { nodes: { role: string; control: { host: string } }[] }
  return nodes.map(({ role, control }) => `${role} ${control.host}`)
}

test('discovery at a gateway that is cut off names those that it knew last', (t) => {
  const metadata = new Metadata()
  metadata.set([gateway('own'), gateway('b')])
  metadata.set([gateway('own')])
  let isTold = false
  metadata.watch(metadata.term, 1, (changed) => (isTold = changed))
  metadata.avoid('own')
  t.deepEqual([isTold, listed(metadata)], [true, ['LEADER b']])
  metadata.avoid(null)
  t.deepEqual(listed(metadata), ['LEADER own'])
})

test('discovery names the fixed address first, as one that takes no transactions', (t) => {
  const metadata = new Metadata()
  metadata.fixedAddress = 'service:7091'
  metadata.set([gateway('own')])
  t.deepEqual(listed(metadata), ['LEARNER service', 'LEADER own'])
})
