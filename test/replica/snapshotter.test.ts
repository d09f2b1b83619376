// A snapshot takes a small share of the time, and ends under any load.
import { setImmediate as turn } from 'node:timers/promises'
import test from 'ava'
import { SnapshotPace } from '../../tc-core/replica/snapshot-pace.ts'
import { Snapshotter } from '../../tc-core/replica/snapshotter.ts'
import { type LogContext, startPosition } from '../../tc-core/replication/context.ts'
import { Keys } from '../../tc-core/replication/keys.ts'
import { MemoryData, openMemory } from '../../tc-core/storage/memory.ts'
import { BranchType } from '../../tc-core/wire/codes.ts'
import { recordingLog } from '../cluster/harness.ts'
import { Harness } from '../core/harness.ts'
import { TestClock } from '../plugin/recent/clock.ts'

const RECORDS = 1_000

/** A leader's snapshots, with transactions of 1 KB each. */
function leader(transactions: number) {
  const core = new Harness()
  for (let i = 0; i < transactions; i++)
    core.register(core.begin(), BranchType.TCC, { applicationData: 'x'.repeat(1_000) })
  const clock = new TestClock()
  const data = new MemoryData()
  const life = { over: false }
  const position = { ...startPosition(), index: 1 }
  const log = {
    ...{ lane: openMemory(data).lane('0'), keys: new Keys('test', 0), position },
    sleep: (ms: number) => (life.over ? Promise.resolve() : clock.sleep(ms)),
    onTrouble: () => {},
    abandoned: () => life.over
  } as unknown as LogContext
  const policy = { records: RECORDS, bytes: Number.POSITIVE_INFINITY, ms: Number.POSITIVE_INFINITY }
  const failures: unknown[] = []
  const options = { log, clock, policy, logger: recordingLog(), onFailure: (error: unknown) => failures.push(error) }
  const { state } = core
  const take = () => new Snapshotter(options).take(state, 1, Promise.resolve())
  const chunks = () => [...data.values.keys()].filter((key) => key.includes(':c:')).length
  return { clock, position, state, life, take, chunks, failures }
}

/** Lets time pass, one turn of the event loop after the other, until the promise is settled. Resolves with the number of turns. */
async function turnsUntil(ended: Promise<unknown>, clock: TestClock, each: () => void = () => {}): Promise<number> {
  let isOver = false
  void ended.finally(() => {
    isOver = true
  })
  for (let turns = 0; ; turns++) {
    await turn()
    if (isOver) return turns
    each()
    clock.pass(1)
  }
}

test('all snapshots of a process together get one slice in 2 ms, each its part of them', async (t) => {
  const clock = new TestClock()
  const slices = [0, 0]
  for (const i of slices.keys()) {
    const pace = new SnapshotPace(clock, clock.sleep)
    const run = async () => {
      for (;;) {
        await pace.turn(0)
        slices[i]!++
      }
    }
    void run()
  }
  for (let ms = 0; ms < 400; ms++) {
    await turn()
    clock.pass(1)
  }
  t.true(slices[0]! + slices[1]! <= 202, `${slices}`)
  for (const count of slices) t.true(count >= 95, `${slices}`)
})

test('a snapshot pauses for the requests, and is complete', async (t) => {
  const { clock, take, chunks, position, failures } = leader(1_000)
  const turns = await turnsUntil(take(), clock)
  t.true(turns > 250, `1 MB in ${turns} ms`)
  t.is(chunks(), 5)
  t.is(position.snapshot, 1)
  t.deepEqual(failures, [])
})

test('limit: a snapshot keeps pace with a log that grows fast, and ends about when the next one is due', async (t) => {
  const { clock, take, position } = leader(5_000)
  await turnsUntil(take(), clock, () => {
    if (position.snapshot === 0) position.records += RECORDS / 100
  })
  t.is(position.snapshot, 1)
  t.true(position.records < 1.1 * RECORDS, `${position.records} records since it began`)
})

test('a snapshot of a leader that has ended is given up at once', async (t) => {
  const { clock, take, chunks, life, state, position } = leader(1_000)
  const ended = take()
  while (chunks() === 0) {
    await turn()
    clock.pass(1)
  }
  t.not(state.watch, null)
  life.over = true
  await turnsUntil(ended, clock)
  t.is(state.watch, null)
  t.is(chunks(), 1)
  t.is(position.snapshot, 0)
})
