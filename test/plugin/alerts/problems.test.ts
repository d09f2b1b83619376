// When people are told of a problem and its end, and by whom, if several processes see the same.
import test from 'ava'
import { type Notice, Problems, type ReportedProblem } from '../../../plugin/alerts/problems.ts'
import type { Finding } from '../../../plugin/problems/finding.ts'
import type { Kind } from '../../../plugin/problems/kinds.ts'
import { longTest } from '../../support/long-test.ts'
import { random } from '../../tc-core/core/random.ts'

const TICK_MS = 500

const of = (subject: string, kind: Kind = 'no-leader'): Finding => ({ kind, subject, detail: '' })

/** Several processes that look every 500 ms and hear each other. */
class World {
  now = 1_000_000
  readonly told: { by: string; state: string; subjects: string; at: number }[] = []
  readonly alive = new Map<string, Problems>()
  #shared = new Map<string, readonly ReportedProblem[]>()

  constructor(...names: string[]) {
    for (const name of names) this.start(name)
  }

  start(name: string): void {
    this.alive.set(name, new Problems(name))
  }

  kill(name: string): void {
    this.alive.delete(name)
    this.#shared.delete(name)
  }

  run(ms: number, findings: readonly Finding[], blind: readonly string[] = []): void {
    for (const until = this.now + ms; this.now < until; this.now += TICK_MS) this.#tick(findings, blind)
  }

  #tick(findings: readonly Finding[], blind: readonly string[]): void {
    const [speaker] = [...this.alive.keys()].sort()
    const next = new Map<string, readonly ReportedProblem[]>()
    for (const [name, problems] of this.alive) {
      const others = new Map([...this.#shared].filter(([other]) => other !== name))
      const seen = blind.includes(name) ? [] : findings
      const notices = problems.observe({ findings: seen, isReporter: name === speaker, others, now: this.now })
      for (const notice of notices) this.told.push({ by: name, ...this.#text(notice) })
      next.set(name, problems.reported(this.now))
    }
    this.#shared = next
  }

  #text({ state, findings }: Notice) {
    return { state, subjects: findings.map(({ subject }) => subject).join(), at: this.now }
  }

  get words(): string[] {
    return this.told.map(({ by, state, subjects }) => `${by} ${state} ${subjects}`)
  }
}

test('one process tells a problem within 5 s, and its end within 5 s', (t) => {
  const world = new World('n1', 'n2', 'n3')
  const begun = world.now
  world.run(60_000, [of('fragment 1')])
  const solved = world.now
  world.run(60_000, [])
  t.deepEqual(world.words, ['n1 open fragment 1', 'n1 solved fragment 1'])
  t.true(world.told[0]!.at - begun <= 4_000, 'the problem is told too late')
  t.true(world.told[1]!.at - solved <= 4_000, 'its end is told too late')
})

test('a failover is no problem', (t) => {
  const world = new World('n1')
  for (let i = 0; i < 20; i++) {
    world.run(2_000, [of('fragment 1')])
    world.run(5_000, [])
  }
  t.deepEqual(world.words, [])
})

test('a problem that comes and goes is told a few times, and its end when it stays away', (t) => {
  const world = new World('n1')
  for (let i = 0; i < 500; i++) {
    world.run(4_000, [of('fragment 1')])
    world.run(4_000, [])
  }
  t.true(world.told.length <= 10, `${world.told.length} alerts for one problem that flaps for an hour`)
  world.run(600_000, [])
  t.regex(world.words.at(-1)!, /solved/)
})

test('if more is found it is told again, but not at once', (t) => {
  const world = new World('n1')
  world.run(10_000, [of('a', 'transactions')])
  world.run(60_000, [of('a', 'transactions'), of('b', 'transactions')])
  t.deepEqual(world.words, ['n1 open a'])
  world.run(300_000, [of('a', 'transactions'), of('b', 'transactions')])
  t.deepEqual(world.words, ['n1 open a', 'n1 open a,b'])
})

test('when the process that has told a problem dies, the next one tells the end, and nothing twice', (t) => {
  const world = new World('n1', 'n2', 'n3')
  world.run(20_000, [of('fragment 1')])
  world.kill('n1')
  world.run(20_000, [of('fragment 1')])
  world.start('n1')
  world.run(20_000, [of('fragment 1')])
  world.run(20_000, [])
  t.deepEqual(world.words, ['n1 open fragment 1', 'n2 solved fragment 1'])
})

test('a problem that the speaking process does not see is told by another one', (t) => {
  const world = new World('n1', 'n2')
  world.run(60_000, [of('fragment 1')], ['n1'])
  world.run(60_000, [])
  t.deepEqual(world.words, ['n2 open fragment 1', 'n2 solved fragment 1'])
})

longTest('whichever processes die and return: what was told ends, and the last word is right', (t) => {
  const names = ['n1', 'n2', 'n3']
  let twice = 0
  for (let seed = 1; seed <= 100; seed++) {
    const chance = random(seed)
    const world = new World(...names)
    for (let i = 0; i < 30; i++) {
      const name = chance.pick(names)
      if (!world.alive.has(name)) world.start(name)
      // One always lives and remembers.
      else if (world.alive.size > 2) world.kill(name)
      world.run(5_000 + chance.below(20_000), chance.below(2) === 0 ? [of('fragment 1')] : [])
    }
    world.run(320_000, [])
    t.not(world.told.at(-1)?.state, 'open', `seed ${seed}: people believe that the problem goes on: ${world.words}`)
    for (const problems of world.alive.values()) t.deepEqual(problems.open, [], `seed ${seed}: it stays open`)
    // A process may die between telling people and telling the others.
    const repeated = world.told.filter(({ state }, i) => i > 0 && state === world.told[i - 1]!.state)
    twice += repeated.length
  }
  t.true(twice <= 10, `${twice} alerts were told twice`)
})

test('a store at risk that stops altogether is not said to be solved', (t) => {
  const world = new World('n1')
  world.run(10_000, [of('risk', 'store-at-risk')])
  world.run(60_000, [of('outage', 'store-outage')])
  t.deepEqual(world.words, ['n1 open risk', 'n1 open outage'])
  world.run(5_000, [])
  t.deepEqual(world.words.slice(2).sort(), ['n1 solved outage', 'n1 solved risk'])
})

test('a further name that rolls back is sent after 20 s, and one that flaps is not', (t) => {
  const problems = new Problems('me')
  let now = 0
  /** The seconds at which notices are sent while these names fail. */
  const sentIn = (seconds: number, ...names: string[]) =>
    Array.from({ length: seconds }, (_, i) => i + 1).filter(() => {
      const findings = names.map((name) => of(name, 'rollbacks'))
      return problems.observe({ findings, isReporter: true, others: new Map(), now: (now += 1_000) }).length > 0
    })
  t.deepEqual(sentIn(6, 'preview'), [6])
  t.deepEqual(sentIn(30, 'preview', 'a'), [20])
  t.deepEqual(sentIn(30, 'preview', 'b'), [10])
  const flaps = Array.from({ length: 22 }, (_, i) => sentIn(30, 'preview', i % 2 === 0 ? 'a' : 'b'))
  t.is(flaps.flat().length, 2, 'once in five minutes')
  t.deepEqual(sentIn(300, 'preview'), [])
  t.deepEqual(sentIn(1, 'preview', 'b'), [1], 'a name that was quiet for five minutes begins anew')
})
