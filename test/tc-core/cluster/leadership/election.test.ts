// Which node claims the lead, and when: a table of situations, and the property that among living nodes one always does in the end.
import test from 'ava'
import * as fc from 'fast-check'
import { type ElectionView, shouldLead } from '../../../../tc-core/cluster/leadership/election.ts'

/** What one node knows of another. Cut off: it is alive, but its store does not answer. */
type Known = 'alive' | 'cut off' | 'silent' | 'gone' | 'unheard'

interface Case {
  readonly me?: string
  readonly placement?: readonly string[]
  readonly led?: boolean
  readonly lastLeader?: string
  /** How long no node has led (ms). */
  readonly since?: number
  readonly storeMs?: number
  readonly reserved?: number
  readonly others?: Readonly<Record<string, Known>>
}

function decide(c: Case): boolean {
  const now = 1_000_000
  const of = (name: string): Known => c.others?.[name] ?? 'gone'
  const view: ElectionView = {
    now,
    me: c.me ?? 'a',
    placement: c.placement ?? ['a', 'b', 'c'],
    led: c.led ?? false,
    lastLeader: c.lastLeader ?? 'c',
    leaderlessSince: now - (c.since ?? 0),
    reservedUntil: now + (c.reserved ?? 0),
    storeMs: () => c.storeMs ?? 1,
    alive: (name) => of(name) === 'alive' || of(name) === 'cut off',
    ready: (name) => of(name) === 'alive',
    known: (name) => of(name) !== 'unheard',
    gone: (name) => of(name) === 'gone'
  }
  return shouldLead(view)
}

const living = { a: 'alive', b: 'alive', c: 'gone' } as const

const table: readonly [string, Case, boolean][] = [
  ['the first in order claims at once when the leader is gone', { others: living }, true],
  ['on a slow store, a living leader may stall', { others: { c: 'cut off' }, storeMs: 200, since: 1_599 }, false],
  ['but for 3 s at most', { others: { c: 'cut off' }, storeMs: 20_000, since: 3_000 }, true],
  ['a slow store does not delay the claim when the leader is gone', { storeMs: 200 }, true],
  ['the second waits a step while the first lives', { me: 'b', others: living, since: 149 }, false],
  ['the second claims after a step, for the first does not', { me: 'b', others: living, since: 150 }, true],
  ['the second claims at once when the first is gone', { me: 'b', others: { a: 'gone' } }, true],
  ['the second claims at once when the first led and is gone', { me: 'b', lastLeader: 'a' }, true],
  ['one before it that has no store is not waited for', { me: 'b', lastLeader: 'a', others: { a: 'cut off' } }, true],
  ['the third waits two steps', { me: 'c', lastLeader: 'x', others: living, since: 299 }, false],
  ['the third claims after two steps', { me: 'c', lastLeader: 'x', others: living, since: 300 }, true],
  ['nobody claims while somebody leads', { others: living, led: true, since: 60_000 }, false],
  [
    'a leader that is silent is left alone until it is known to be gone',
    { others: { c: 'silent' }, since: 9e5 },
    false
  ],
  ['a leader that was never heard is left alone until it is known to be gone', { others: { c: 'unheard' } }, false],
  ['a leader that lives and says that it leads no more is followed at once', { others: { c: 'alive' } }, true],
  ['the last leader claims again', { lastLeader: 'a', others: living }, true],
  ['one before it that was never heard is waited for', { me: 'b', others: { a: 'unheard' }, since: 299 }, false],
  ['but not forever', { me: 'b', others: { a: 'unheard' }, since: 300 }, true],
  ['one behind it that was never heard is not waited for', { others: { b: 'unheard' } }, true],
  ['unless it may lead: no lead record was read', { lastLeader: '', others: { b: 'unheard' }, since: 299 }, false],
  ['and then not forever either', { lastLeader: '', others: { b: 'unheard' }, since: 300 }, true],
  ['at its birth a cluster of one is led at once', { lastLeader: '', placement: ['a'] }, true],
  ['a fragment that is reserved for another node is left alone', { others: living, reserved: 1, since: 60_000 }, false],
  ['a reservation ends', { others: living, reserved: 0 }, true],
  ['what is not placed here is never claimed', { me: 'd', others: living, since: 60_000 }, false],
  ['nothing is placed anywhere: nobody claims', { placement: [], since: 60_000 }, false]
]

for (const [title, view, claims] of table) test(title, (t) => t.is(decide(view), claims))

const names = ['a', 'b', 'c', 'd', 'e']
/** The steps of all nodes before it, and the time for nodes that were not heard: the longest possible wait. */
const BOUND_MS = 150 * (names.length - 1) + 300

test('whatever the living nodes know of each other, one of them claims within a bound when the last leader is gone', async (t) => {
  const some = fc.record({
    placement: fc.shuffledSubarray(names, { minLength: 1 }),
    lastLeader: fc.constantFrom('', 'x', ...names),
    alive: fc.subarray(names, { minLength: 1 }),
    knowledge: fc.array(fc.constantFrom<Known>('alive', 'cut off', 'silent', 'gone', 'unheard'), {
      minLength: 25,
      maxLength: 25
    })
  })
  await fc.assert(
    fc.property(some, ({ placement, lastLeader, alive, knowledge }) => {
      const electors = placement.filter((name) => alive.includes(name))
      fc.pre(electors.length > 0)
      const claiming = electors.filter((me) => {
        const others = Object.fromEntries(
          names.map((name, i) => [name, knowledge[names.indexOf(me) * names.length + i]!])
        )
        // The only certain knowledge: the last leader is gone, or is this node itself, or is alive and does not lead.
        if (!alive.includes(lastLeader)) others[lastLeader] = 'gone'
        else if (lastLeader !== me) others[lastLeader] = 'alive'
        return decide({ me, placement, lastLeader, since: BOUND_MS, others })
      })
      return claiming.length > 0
    }),
    { numRuns: 2000 }
  )
  t.pass()
})

test('when all nodes know the same, exactly one claims at once, and the next one not before a step', async (t) => {
  await fc.assert(
    fc.property(fc.shuffledSubarray(names, { minLength: 1 }), fc.subarray(names), (placement, alive) => {
      const others = Object.fromEntries(names.map((name) => [name, alive.includes(name) ? 'alive' : 'gone'] as const))
      const electors = placement.filter((name) => alive.includes(name))
      const claiming = (since: number) =>
        electors.filter((me) => decide({ me, placement, lastLeader: 'x', since, others }))
      return (
        claiming(0).join() === electors.slice(0, 1).join() &&
        claiming(149).length <= 1 &&
        claiming(150).length === Math.min(2, electors.length)
      )
    })
  )
  t.pass()
})
