// A home that is behind is not asked again, but one that has lost a message or is silent is.
import test from 'ava'
import { Progress } from '../../../../tc-core/core/step/progress.ts'
import { holds, locked, lose, named, open, scripted } from '../script.ts'
import type { Packet, World } from '../world-of-fragments.ts'

/** Transactions of fragment 0 send a message to home 1, one after the other. Returns these, which have not arrived. */
function sendEach(w: World, name: 'lockRows' | 'unlockRows', rows = ['1', '4', '7'], gapMs = 1): Packet[] {
  const all = rows.map((row) => ({ row, transaction: open(w, 0) }))
  if (name === 'unlockRows') for (const { row, transaction } of all) holds(w, transaction, [row])
  for (const { row, transaction } of all) {
    w.elapse(gapMs)
    if (name === 'lockRows') transaction.register([row])
    else transaction.end('commit')
    w.settle((packet) => !named(name)(packet))
  }
  const sent = w.net.filter(named(name))
  lose(w, named(name))
  return sent
}

for (const [name, repeatMs] of [
  ['lockRows', 100],
  ['unlockRows', 200]
] as const) {
  /** How many of three messages are repeated if the home answers one of them after `ms`. */
  const repeated = (answered: number, ms: number) => {
    const w = scripted()
    const sent = sendEach(w, name)
    w.elapse(ms)
    w.net.push(sent[answered]!)
    w.settle()
    w.elapse(repeatMs - ms)
    w.settle((packet) => !named(name)(packet))
    return w.net.filter(named(name)).length
  }

  test(`${name} is not repeated while the home answers earlier ones`, (t) => {
    t.is(repeated(0, repeatMs - 10), 0)
  })

  test(`${name} is repeated if the home has answered a later one`, (t) => {
    t.is(repeated(1, repeatMs - 10), 1)
    t.is(repeated(2, repeatMs - 10), 2)
  })

  test(`${name}: after an outage, the answer to the first repetition does not hold back the others`, (t) => {
    const w = scripted()
    sendEach(w, name)
    for (let ms = 0; ms <= repeatMs; ms++) {
      w.elapse(1)
      w.settle()
    }
    t.is(locked(w, 1), name === 'lockRows' ? 3 : 0)
  })

  for (const backlogMs of [2_400, 4_800])
    test(`${name} is repeated in time after a backlog of ${backlogMs} ms has hidden its loss`, (t) => {
      const w = scripted()
      const rows = Array.from({ length: backlogMs / 40 + 1 }, (_, n) => String(3 * n + 1))
      const queue = sendEach(w, name, rows, 0).slice(0, -1)
      const repeats: Packet[] = []
      for (let ms = 10; ms <= (name === 'lockRows' ? 4_950 : 6_300); ms += 10) {
        w.elapse(10)
        w.settle((packet) => !named(name)(packet))
        repeats.push(...w.net.filter(named(name)))
        lose(w, named(name))
        // The home answers in order, so repetitions wait behind its backlog.
        if (queue.length === 0) w.net.push(...repeats.splice(0))
        else if (ms % 40 === 0) w.net.push(queue.shift()!)
        w.settle()
      }
      t.is(locked(w, 1), name === 'lockRows' ? rows.length : 0)
    })

  test(`${name} is repeated if the home has fallen silent`, (t) => {
    t.is(repeated(0, 10), 2)
  })
}

test('limit: a slow home that has fallen silent counts as behind for two seconds', (t) => {
  const progress = new Progress()
  progress.answered(1, 0, 1_500)
  t.deepEqual([progress.isBehind(1, 1, 100, 2_000), progress.isBehind(1, 1, 100, 2_001)], [true, false])
})

test('a home is not asked again while it answers earlier questions, also after two seconds', (t) => {
  const progress = new Progress()
  progress.answered(1, 0, 3_000)
  t.deepEqual([progress.isBehind(1, 1, 1_600, 3_799), progress.isBehind(1, 1, 1_600, 3_800)], [true, false])
  progress.answered(1, 2, 3_001)
  t.false(progress.isBehind(1, 1, 1_600, 3_002))
})

test('a home that answers even repetitions late gets twice that time', (t) => {
  const progress = new Progress()
  progress.answered(1, 1, 601, 301)
  t.deepEqual([progress.isBehind(1, 1_000, 100, 1_599), progress.isBehind(1, 1_000, 100, 1_600)], [true, false])
})
