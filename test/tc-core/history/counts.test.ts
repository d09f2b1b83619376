// The counts of a fragment on virtual time: through changes of leader, a failing store, and more than a week.

import test from 'ava'
import { Notes } from '../../../tc-core/core/model/notes.ts'
import { DAY_MS, HOUR_MS, MINUTE_MS, percentileOf, startOf } from '../../../tc-core/counts/tally.ts'
import { LeaderCounts } from '../../../tc-core/history/counts/leader-counts.ts'
import type { EarlierEnds, Ended } from '../../../tc-core/history/ended.ts'
import { DEFAULT_HISTORY, HistorySettings } from '../../../tc-core/history/settings.ts'
import type { Lane } from '../../../tc-core/storage/common/port.ts'
import { CountedNames } from '../../../tc-core/telemetry/counted-names.ts'
import { GlobalStatus } from '../../../tc-core/wire/messages/codes.ts'
import { NORMAL } from '../../sim/kv.ts'
import { slowTest } from '../../support/slow-test.ts'
import { syncPacker } from '../../support/sync-packer.ts'
import { session, xidOf } from './sessions.ts'
import { HistoryWorld, KEYS } from './world.ts'

function fragment(seed = 1, bytes = DEFAULT_HISTORY.bytes, faults: (lane: Lane) => Partial<Lane> = () => ({})) {
  const world = new HistoryWorld(seed)
  const clock = world.replicas[0]!.machine
  const historySettings = HistorySettings.of({ days: 30, bytes, fragments: 1, packer: syncPacker })
  const write = (_: object, text: string) => void world.lines.push(text)
  const logger = { debug: write, info: write, warn: write, error: write }
  const read: string[] = []
  const storage = {
    lane(name: string) {
      const lane = world.kv.storage(clock).lane(name)
      const getMany = lane.getMany.bind(lane)
      return Object.assign(lane, faults(lane), {
        getMany: (keys: readonly string[]) => {
          read.push(...keys)
          return getMany(keys)
        }
      })
    }
  }
  const answer = async <T>(promise: Promise<T>) => {
    let isOver = false
    void promise.finally(() => (isOver = true)).catch(() => {})
    while (!isOver) await world.pass(100)
    return promise
  }
  let index = 0
  const lead = (earlier?: EarlierEnds, inherited = 0) => {
    let isOver = false
    const log = {
      keys: KEYS,
      position: { index: ++index },
      sleep: (ms: number) => clock.sleep(ms),
      abandoned: () => isOver
    }
    const counts = new LeaderCounts(
      new CountedNames(),
      log,
      { historySettings, fragment: 0, storage, clock, logger, inherited },
      earlier
    )
    const report = (step = HOUR_MS, from = 0) => answer(counts.report({ from, to: clock.now() + step, step }))
    return {
      counts,
      log,
      report,
      total: async (step?: number, from?: number) =>
        (await report(step, from)).names.reduce((sum, { count }) => sum + count, 0),
      end(ms = 10, isConfirmed = true) {
        const example = counts.ended(
          session({ n: ++index, begun: clock.now() - ms, name: 'pay' }),
          GlobalStatus.Rollbacked
        )
        counts.appended(index, true)
        if (isConfirmed) log.position.index = index
        return example
      },
      kill: () => void (isOver = true),
      handOver() {
        counts.finish()
        isOver = true
      }
    }
  }
  const stored = () => [...world.kv.values].filter(([key, value]) => key.includes(':n:') && value.length > 1)
  return { world, clock, lead, read, stored }
}

test('counts are exact far above the rate of the history, and percentiles are within 10 %', async (t) => {
  const { world, lead } = fragment()
  const leader = lead()
  const durations = Array.from({ length: 10_000 }, () => Math.round(10 ** (world.r.next() * 5)))
  const examples = durations.map((ms) => leader.end(ms)).filter(Boolean)
  t.true(examples.length < 100)
  t.is(leader.end(200_000), 'hour', 'the history is told to keep the slowest')
  leader.handOver()
  await world.pass(1_000)
  const { names, examples: slowest } = await lead().report()
  t.like(names, [{ outcome: 'rolled-back', count: 10_001 }])
  t.is(slowest[0]!.ms, 200_000)
  durations.sort((a, b) => a - b)
  for (const share of [0.1, 0.5, 0.9, 0.99])
    t.true(Math.abs(percentileOf(names, share) / durations[share * 10_000]! - 1) < 0.1, `${share}`)
})

test('a kill loses only the last seconds, and an end that is not in the log is never written', async (t) => {
  const { world, lead } = fragment()
  const first = lead()
  first.end()
  await world.pass(4_000)
  first.end()
  first.kill()
  const second = lead()
  second.end(10, false)
  await world.pass(10_000)
  second.handOver()
  await world.pass(10_000)
  t.is(await lead().total(), 1)
})

/** The ends of these records, as a follower has seen them. */
function seen(at: number, indexes: readonly number[], lacksUpTo = 0, recorded = 0): EarlierEnds {
  const end = { status: GlobalStatus.Rollbacked, at }
  return {
    list: indexes.map((index) => ({ session: session({ n: index, begun: at, name: 'pay' }), end, index }) as Ended),
    lacksAnyAfter: async (index) => lacksUpTo > index,
    recorded: async () => recorded
  }
}

test('the next leader counts once what a killed one has not written, without durations', async (t) => {
  const { world, clock, lead } = fragment()
  const first = lead()
  first.end()
  const written = first.log.position.index
  await world.pass(4_000)
  first.end()
  first.kill()
  const earlier = seen(clock.now(), [written, written + 1])
  for (let leaders = 0; leaders < 2; leaders++) {
    const next = lead(earlier)
    for (const ms of [0, 4_000]) {
      await world.pass(ms)
      const { names, gaps } = await next.report()
      t.deepEqual([names[0]!.count, Object.values(names[0]!.durations), gaps], [2, [1], []])
    }
    next.kill()
  }
})

test('an example is taken back if the history has lost its times, and its count stays', async (t) => {
  const { world, clock, lead } = fragment()
  const [first, at] = [lead(), clock.now()]
  for (let i = 0; i < 2; i++) first.end(0)
  const { index } = first.log.position
  await world.pass(4_000)
  first.kill()
  const second = lead(seen(at, [index - 1, index], 0, index - 1))
  const kept = { examples: { length: 1, 0: { xid: xidOf(index - 1, at) } }, names: [{ count: 2 }] }
  t.like(await second.report(), kept)
  await world.pass(4_000)
  t.like(await lead().report(MINUTE_MS), kept)
})

test('a repeated phase two is counted without a duration, unlike one that this leader has decided', async (t) => {
  const { clock, lead } = fragment()
  const { counts, report } = lead(undefined, 2)
  for (const n of [1, 2, 3]) {
    const one = session({ n, begun: clock.now() - 1_000 * n, name: 'pay' })
    if (n === 2) one.notes = Object.assign(new Notes<never>(), { decidedAt: clock.now() })
    counts.ended(one, GlobalStatus.Rollbacked)
  }
  t.like(await report(), { names: [{ count: 3 }], examples: { length: 2, 0: { ms: 3_000 }, 1: { ms: 2_000 } } })
})

test('the counts begin with the first one, and not with its minute or hour', async (t) => {
  const { world, clock, lead } = fragment()
  await world.pass(HOUR_MS - (clock.now() % HOUR_MS) + 46.5 * MINUTE_MS)
  const [leader, since] = [lead(), clock.now()]
  for (let i = 0; i < 30; i++) {
    leader.end()
    await world.pass(4_000)
  }
  for (const step of [MINUTE_MS, HOUR_MS]) t.like(await leader.report(step), { since })
})

test('a frozen leader does not write again what its successor has counted', async (t) => {
  const { world, clock, lead } = fragment()
  const frozen = lead()
  frozen.end()
  const { index } = frozen.log.position
  frozen.log.position.index = 0
  await world.pass(1_000)
  const next = lead(seen(clock.now(), [index]))
  await world.pass(4_000)
  frozen.log.position.index = index
  await world.pass(4_000)
  t.is(await next.total(), 1)
})

test('if the next leader has not seen all uncounted ends, the counts keep a gap', async (t) => {
  const { world, clock, lead } = fragment()
  const first = lead()
  const from = clock.now()
  first.end()
  await world.pass(4_000)
  first.end()
  first.kill()
  const gaps = [{ from, to: clock.now() }]
  const second = lead(seen(from, [], first.log.position.index))
  t.like(await second.report(), { gaps })
  second.end()
  await world.pass(4_000)
  t.like(await lead().report(), { gaps })
})

test('a stuck rollback counts from its decision on, and its repair adds nothing to the last minute', async (t) => {
  const { world, clock, lead } = fragment()
  const leader = lead()
  const stuck = session({ n: 1, begun: clock.now() })
  stuck.status = GlobalStatus.RollbackRetrying
  stuck.notes = Object.assign(new Notes<never>(), { attempts: 3, decidedAt: clock.now() })
  const all = { from: 0, to: clock.now() + HOUR_MS, step: MINUTE_MS }
  const counted = { names: [{ outcome: 'rolled-back', count: 1 }] }
  t.like(await world.answer(leader.counts.report(all, () => [stuck])), { ...counted, stuckRollbacks: 1 })
  await world.pass(3 * MINUTE_MS)
  leader.counts.ended(stuck, GlobalStatus.Rollbacked)
  leader.end()
  for (const ms of [0, 4_000]) {
    await world.pass(ms)
    t.is(await leader.total(MINUTE_MS), 2)
    t.is(await leader.total(MINUTE_MS, startOf(clock.now() - MINUTE_MS, MINUTE_MS)), 1)
  }
})

test('a limit on the duration is exact for the slowest, and otherwise says that it is an estimate', async (t) => {
  const { world, clock, lead } = fragment()
  const leader = lead()
  const between = async (minMs: number, maxMs: number) => {
    const query = { from: 0, to: clock.now() + HOUR_MS, step: HOUR_MS, minMs, maxMs }
    const { names, isEstimate } = await world.answer(leader.counts.report(query))
    return [names[0]?.count, isEstimate]
  }
  for (const ms of [20, 700, 1_503, 1_504, 1_505, 1_506, 1_507]) leader.end(ms)
  t.deepEqual(await between(500, 1_500), [1, false])
  t.deepEqual(await between(1_500, 9_000), [5, false])
  t.is((await between(701, 1_000))[1], true)
})

for (const seed of [1, 2, 3]) {
  slowTest(
    `nothing is lost or repeated while leaders hand over and the store loses answers, seed ${seed}`,
    async (t) => {
      const { world, lead } = fragment(seed)
      world.kv.conditions = { lost: 0.05, applied: 0.05, late: 0.05, slow: 5, silent: false }
      let leader = lead()
      for (let i = 0; i < 300; i++) {
        leader.end()
        if (world.r.next() < 0.1) {
          leader.handOver()
          leader = lead()
        }
        await world.pass(world.r.below(20_000))
      }
      world.kv.conditions = NORMAL
      await world.pass(20_000)
      t.deepEqual([await leader.total(HOUR_MS), await leader.total(MINUTE_MS), world.lines], [300, 300, []])
    }
  )
}

test('a write is not repeated if its answer is lost and reads lag behind', async (t) => {
  const { world, lead } = fragment(1, undefined, (lane) => {
    const write = lane.setIfAbsent.bind(lane)
    return { setIfAbsent: (key, value) => write(key, value).then(() => key !== KEYS.counts(1)), get: async () => null }
  })
  const leader = lead()
  leader.end()
  await world.pass(20_000)
  t.is(await leader.total(), 1)
})

slowTest('a week is read from a few segments, and older counts are deleted', async (t) => {
  const { world, clock, lead, read, stored } = fragment()
  const leader = lead()
  const ends: number[] = []
  for (let i = 0; i < 11 * 24; i++) {
    ends.push(clock.now())
    leader.end()
    await world.pass(HOUR_MS)
  }
  const from = startOf(clock.now() - 7 * DAY_MS, HOUR_MS)
  const expected = ends.filter((at) => at >= from).length
  read.length = 0
  t.is(await leader.total(HOUR_MS, from), expected)
  t.true(read.length <= 8 + 24 + 1, `${read.length} segments`)
  t.is(await leader.total(MINUTE_MS, from), expected)
  t.true((await leader.total()) <= 9 * 24)
  t.true(stored().length < 8 * 24 + 80, `${stored().length} segments`)
})

test('a clock that is a year ahead for some seconds deletes no counts', async (t) => {
  const { world, clock, lead } = fragment()
  const leader = lead()
  for (const days of [0, 365, -365]) {
    clock.correct(days * DAY_MS)
    await world.pass(200)
    leader.end()
    await world.pass(20_000)
  }
  t.is(await leader.total(), 2)
})

test('counts keep a closed fragment for more than a week, also under its next leader', async (t) => {
  const { world, lead } = fragment()
  const first = lead()
  first.end()
  first.handOver()
  await world.pass(MINUTE_MS)
  const { counts } = lead()
  t.false(counts.haveExpired, 'before it has read them')
  await world.pass(7 * DAY_MS)
  t.false(counts.haveExpired)
  await world.pass(DAY_MS)
  t.true(counts.haveExpired)
})

test('limit: without space, the oldest minutes go and their hours stay', async (t) => {
  const { world, lead } = fragment(1, 4_000)
  const leader = lead()
  for (let i = 0; i < 30; i++) {
    leader.end()
    await world.pass(HOUR_MS)
  }
  const { since, minutesSince } = await leader.report()
  t.true(minutesSince > since! + 10 * HOUR_MS)
  t.true((await leader.total(MINUTE_MS)) < 20)
  t.is(await leader.total(), 30)
})

test('without a history, a leader counts in memory and says so', async (t) => {
  const { world, clock, lead, stored } = fragment(1, 0)
  const [since, leader] = [clock.now(), lead()]
  for (let i = 0; i < 5; i++) {
    leader.end()
    await world.pass(20 * MINUTE_MS)
  }
  for (const step of [MINUTE_MS, HOUR_MS])
    t.like(await leader.report(step), { since, inMemory: true, names: [{ count: 5 }] })
  t.deepEqual(stored(), [])
})

test('limit: an application with an id in each name leaves places for others, and gives its own back', (t) => {
  const names = new CountedNames(100)
  const count = (application: string, name: string, now = 0) => names.count(application, name, 'committed', 1, now)
  const all = Array.from({ length: 1_000 }, (_, i) => count('careless', `order-${i}`))
  t.is(new Set(all).size, 81)
  t.like(all.at(-1), { name: '(other)', total: 920 })
  t.is(count('shop', 'checkout').name, 'checkout')
  t.is(count('careless', 'mended', HOUR_MS).name, '(other)')
  t.is(count('careless', 'mended', 2 * HOUR_MS).name, 'mended')
})

test('limit: questions at the same time; those that are answered no longer count', async (t) => {
  const { world, clock, lead } = fragment()
  const { counts, total } = lead()
  const asked = Promise.allSettled(
    Array.from({ length: 21 }, () => counts.report({ from: 0, to: clock.now(), step: HOUR_MS }))
  )
  await world.pass(5_000)
  t.is((await asked).filter(({ status }) => status === 'rejected').length, 1)
  t.is(await total(), 0)
})

test('what a leader itself adds to the history is no sign of uncounted ends, but what a snapshot hides is', async (t) => {
  const world = new HistoryWorld(1)
  const ofFirst = world.replicas[0]!.history.earlierEnds
  world.end(0, 1)
  await world.pass(100)
  await world.answer(world.snapshot())
  t.false(await world.answer(ofFirst.lacksAnyAfter(0)))
  for (const i of [1, 2, 0]) world.kill(i)
  const { history } = world.replicas.find(({ lead }) => lead)!
  t.true(await world.answer(history.earlierEnds.lacksAnyAfter(0)))
})
