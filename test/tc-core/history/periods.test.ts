// The history gives the page Traces those transactions that count in a period, whenever they have begun.
import test from 'ava'
import { relevant } from '../../../tc-core/history/search.ts'
import { countedAt } from '../../../tc-core/operator/counted-at.ts'
import type { Timeline } from '../../../tc-core/operator/operator.ts'
import { GlobalStatus } from '../../../tc-core/wire/messages/codes.ts'
import { HistoryWorld } from './world.ts'

test('a list and a sample have what ended in the period, also from merged segments', async (t) => {
  const world = new HistoryWorld(1)
  const { machine } = world.replicas[0]!
  const begun = machine.now()
  const ends: number[] = []
  const check = async () => {
    for (const [i, at] of ends.entries()) {
      for (const sample of [{}, { sampledSegments: 2 }]) {
        const request = { filter: { from: at }, counted: { from: at, to: at + 1 }, limit: 9, timelines: true }
        const { items } = await world.answer(world.recorder.list({ ...request, ...sample }))
        t.deepEqual(
          items.map(({ name }) => name),
          [`order-${i}`, `order-${i}`]
        )
      }
    }
  }
  for (let i = 0; i < 9; i++) {
    await world.pass(30_000)
    ends.push(machine.now())
    world.end(0, 2, { begun, name: `order-${i}` }, GlobalStatus.TimeoutRollbacked)
    if (i === 0) await check()
  }
  await world.pass(30_000)
  t.is((await world.rows()).length, 2)
  await check()
})

test('segments of earlier releases are read as far back as the longest duration', (t) => {
  const rows = [10, 20, 30].flatMap((to) => [undefined, 5].map((lag) => ({ from: to, to, lag })))
  const found = relevant({ filter: { counted: { from: 30, to: 40, begunFrom: 15 } }, rows: rows as never })
  t.deepEqual(
    found.map(({ to, lag }) => `${to} ${lag}`),
    ['30 undefined', '30 5', '20 undefined']
  )
})

test('a stuck rollback counts at its decision, also in the records of earlier releases', (t) => {
  const ended = { status: 'Rollbacked', begun: 1, ended: 9, attempts: 0, events: [{ kind: 'decision', at: 2 }] }
  const changes = [{}, { attempts: 1 }, { attempts: 1, events: [] }, { stuckSince: 3 }, { ended: null }]
  t.deepEqual(
    [...changes, { attempts: 1, status: 'Committed' }].map((more) =>
      countedAt({ ...ended, ...more } as unknown as Timeline)
    ),
    [9, 2, 1, 3, null, 9]
  )
})
