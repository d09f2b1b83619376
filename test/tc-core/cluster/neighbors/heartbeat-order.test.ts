// Stale reads may show a node's own counter in any order. Only a value that is newer than all before proves that the store takes increments.
import test from 'ava'
import { StoreHeartbeat } from '../../../../tc-core/cluster/neighbors/store-heartbeat.ts'
import { MemoryData, openMemory } from '../../../../tc-core/storage/memory.ts'
import { World } from '../../../gateway/java/world.ts'

const STEP_MS = 100

/** How long another counter has certainly stood still (ms), after reads that show these values of the node's own. */
async function stillAfter(own: readonly string[]): Promise<number> {
  const world = new World()
  const data = new MemoryData()
  const lane = openMemory(data).lane('live')
  const clock = world.machine('10.0.0.1')
  const heartbeats = new StoreHeartbeat({ lane, clock, cluster: 'c', name: 'me', writer: 1n })
  data.values.set('{c:live}:other', Buffer.from('2:7'))
  for (const value of own) {
    await world.advance(STEP_MS)
    data.values.set('{c:live}:me', Buffer.from(value))
    heartbeats.watch('other')
    await world.advance(0)
  }
  await world.advance(STEP_MS)
  return heartbeats.stillFor('other')
}

test('each read that shows a higher own counter counts', async (t) => {
  t.is(Math.round(await stillAfter(['1:8', '1:9', '1:10:3:4'])), 2 * STEP_MS)
})

test('an own counter that goes backwards, and returns to where it was, proves nothing', async (t) => {
  t.is(await stillAfter(['1:9', '1:8', '1:9', '1:7', '1:8']), 0)
})

test('the counter of an earlier process with the same name proves nothing', async (t) => {
  t.is(await stillAfter(['1:1', '5:80', '5:81']), 0)
})
