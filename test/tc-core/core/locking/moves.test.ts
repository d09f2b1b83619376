// The homes of a table change while transactions hold its rows. Each rule has a schedule in which two transactions get one row without it.
import test from 'ava'
import { NOT_NOW } from '../../../../tc-core/core/step/answers.ts'
import { MOVE_RULES, type Rule } from '../../../../tc-core/core/step/rules.ts'
import { longTest } from '../../../support/long-test.ts'
import { runs } from '../../../support/runs.ts'
import { slowTest } from '../../../support/slow-test.ts'
import { Breach } from '../judge.ts'
import { ask, holds, locked, lose, named, open, scripted } from '../script.ts'
import { World } from '../world-of-fragments.ts'

const STEPS = 1_000
const FIRST_SEED = Number(process.env.SEED ?? 1)

function run(w: World, ms: number): void {
  for (let n = 0; n < ms; n += 50) {
    w.elapse(50)
    w.settle()
  }
}

/** All rows have their home in fragment 1, and all leaders know it. */
function atOne(without?: Rule): World {
  const w = scripted({ without })
  w.moves.begin([1])
  w.moves.learn(...w.leaders)
  run(w, 300)
  if (!w.moves.end()) throw new Error('the first move has not ended')
  w.moves.learn(...w.leaders)
  return w
}

/** Gives the old home time, and ends the move if it has reported. These fragments learn of all that. */
function moveToTwo(w: World, ...informed: number[]): boolean {
  const learn = () => w.moves.learn(...informed.map((fragment) => w.leader(fragment)))
  if (!w.moves.current) w.moves.begin([2])
  learn()
  run(w, 300)
  const hasEnded = w.moves.end()
  learn()
  return hasEnded
}

function tryRow(w: World, fragment: number, row = '7') {
  const register = open(w, fragment).register([row])
  w.settle()
  return register
}

const SCRIPTS: Readonly<Record<keyof typeof MOVE_RULES, (w: World) => void>> = {
  'ask-both': (w) => {
    holds(w, open(w, 0), ['7'])
    w.moves.begin([2])
    w.moves.learn(...w.leaders)
    tryRow(w, 0)
  },
  fence: (w) => {
    moveToTwo(w, 1, 2)
    holds(w, open(w, 2), ['7'])
    tryRow(w, 0)
  },
  'fence-own': (w) => {
    moveToTwo(w, 0, 1, 2)
    holds(w, open(w, 2), ['7'])
    w.moves.nextKnows = 2
    w.takeOver(1)
    tryRow(w, 1)
  },
  'old-choice': (w) => {
    const register = open(w, 0).register(['7'])
    w.settle((packet) => !named('lockRows')(packet))
    lose(w, named('lockRows'))
    w.moves.nextKnows = 2
    w.takeOver(0)
    w.leaders = w.leaders.filter(({ leads }) => leads)
    moveToTwo(w, 0, 1, 2)
    holds(w, open(w, 2), ['7'])
    w.clients.askAgain(register.ask)
    w.settle()
  },
  drain: (w) => {
    holds(w, open(w, 0), ['7'])
    moveToTwo(w, 0, 1, 2)
    tryRow(w, 2)
  },
  'drain-logged': (w) => {
    const x = open(w, 1)
    holds(w, x, ['7'])
    moveToTwo(w, 0, 1, 2)
    // The commit frees the row in the leader's memory, and never reaches the log.
    x.end('commit')
    w.pass(({ kind }) => kind === 'request')
    w.elapse(50)
    if (w.net.some(named('drained'))) w.pass(named('drained'))
    w.moves.end()
    w.takeOver(1)
    w.moves.learn(...w.leaders)
    tryRow(w, 2)
  }
}

for (const [rule, text] of Object.entries(MOVE_RULES) as [keyof typeof MOVE_RULES, string][]) {
  test(`without the rule ${rule} two transactions get one row: ${text}`, (t) => {
    t.notThrows(() => SCRIPTS[rule](atOne()))
    t.throws(() => SCRIPTS[rule](atOne(rule)), { instanceOf: Breach, message: /both hold/ })
  })
}

slowTest('random walks with moves, lost messages and deposed leaders find no breach, and every move ends', (t) => {
  const walks = Number(process.env.WALKS ?? runs(25, 2_000))
  let versions = 0
  for (let seed = FIRST_SEED; seed < FIRST_SEED + walks; seed++) {
    const w = new World(seed, { moving: true, careless: seed % 2 === 0 })
    const breach = w.run(STEPS)
    if (breach) t.fail(`seed ${seed}: ${breach.message}`)
    versions += w.leader(0).core.settings.layout.version
  }
  t.true(versions > 2 * walks, `${versions} versions`)
})

test('nobody waits for a move: a long transaction only makes it last, and others lock at both homes meanwhile', (t) => {
  const w = atOne()
  const long = open(w, 0)
  holds(w, long, ['1'])
  t.false(moveToTwo(w, 0, 1, 2))
  for (const owner of [0, 1, 2]) holds(w, open(w, owner), [`1${owner}`, `2${owner}`])
  t.deepEqual(
    [0, 1, 2].map((home) => locked(w, home)),
    [0, 7, 6]
  )
  t.is([...w.leader(0).core.state.sessions.awake()].at(-1)!.branches[0]!.lockKey, 't:10,20', 'each row is named once')
  long.end('commit')
  t.true(moveToTwo(w, 0, 1, 2), 'later transactions do not hold it up')
  t.regex(tryRow(w, 0, '21').answer!.msg!, /t:21/)
})

test('whoever is behind the fence is told to send the request again, and leaves nothing behind', (t) => {
  const w = atOne()
  moveToTwo(w, 1, 2)
  t.is(tryRow(w, 0).answer, NOT_NOW as never)
  const query = { type: 21, xid: '', branchType: 0, resourceId: 'r', lockKey: 't:7', applicationData: '' }
  t.is(ask(w, 0, query), NOT_NOW as never)
  w.moves.nextKnows = 2
  w.takeOver(1)
  t.is(ask(w, 1, query), NOT_NOW as never)
  t.deepEqual(
    [...w.leader(0).core.state.sessions.awake()].map(({ branches, debts }) => [...branches, ...debts]),
    [[]]
  )
  w.moves.learn(...w.leaders)
  t.is(tryRow(w, 0).state, 'holds')
})

test('a retry of a branch with two homes for a row gets the same branch if both have granted it, and no branch otherwise', (t) => {
  for (const isGranted of [true, false]) {
    const w = atOne()
    w.moves.begin([2])
    w.moves.learn(...w.leaders)
    const x = open(w, 0)
    const register = x.register(['7'])
    w.settle((packet) => packet.kind !== 'answer' && (isGranted || packet.to !== 2))
    lose(w, () => true)
    const [{ branchId }] = w.leader(0).core.state.sessions.get(x.xid)!.branches as unknown as [{ branchId: bigint }]
    w.takeOver(0)
    w.clients.askAgain(register.ask)
    w.settle()
    t.is(register.answer!.branchId, isGranted ? branchId : undefined)
    t.deepEqual([locked(w, 1), locked(w, 2)], isGranted ? [1, 1] : [0, 0])
  }
})

longTest('limit: the old home finds the holders among thousands of packed transactions, a slice in each step', (t) => {
  const w = atOne()
  const all = Array.from({ length: 1_300 }, (_, row) => {
    const x = open(w, 1)
    holds(w, x, [`${row}`])
    return x
  })
  const { state } = w.leader(1).core
  for (let round = 0; round < 3; round++) while (!state.packIdle(10_000));
  t.is(state.locks.owners.awakeSize, 0)
  t.false(moveToTwo(w, 0, 1, 2))
  t.true(state.locks.owners.awakeSize < 10, 'they stay packed')
  const last = all.pop()!
  for (const x of all) x.end('commit')
  t.false(moveToTwo(w, 0, 1, 2))
  last.end('commit')
  t.true(moveToTwo(w, 0, 1, 2))
})
