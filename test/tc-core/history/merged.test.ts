// Segments are merged and deleted while a search is about to read them. It finds their transactions all the same.

import test from 'ava'
import { FragmentHistory } from '../../../tc-core/history/fragment-history.ts'
import { HistorySettings } from '../../../tc-core/history/settings.ts'
import { Keys } from '../../../tc-core/replication/keys.ts'
import type { Lane } from '../../../tc-core/storage/common/port.ts'
import { MemoryData, openMemory } from '../../../tc-core/storage/memory.ts'
import { GlobalStatus } from '../../../tc-core/wire/messages/codes.ts'
import { Machine } from '../../sim/machine.ts'
import { Network } from '../../sim/network.ts'
import { Time } from '../../sim/time.ts'
import { silentLog } from '../../support/log.ts'
import { storeWith } from '../../support/profile.ts'
import { syncPacker } from '../../support/sync-packer.ts'
import { random } from '../core/random.ts'
import { led, session } from './sessions.ts'

const FIRST = 7

test('a search finds what was merged while it ran', async (t) => {
  const time = new Time()
  const machine = new Machine('n', 'n', new Network(time, random(1)), random(2))
  const data = new MemoryData()
  const memory = openMemory(data)
  const keys = new Keys('test', 0)
  let go = () => {}
  const gate = new Promise<void>((resolve) => (go = resolve))
  let reads = 0
  let lanes = 0
  /** The recorder writes with the first lane, and searches with the second. */
  const lane = (name: string): Lane => {
    const inner = memory.lane(name)
    if (lanes++ === 0) return inner
    return {
      ...{ setIfAbsent: inner.setIfAbsent, set: inner.set, delete: inner.delete, get: inner.get },
      getMany: async (names) => {
        reads++
        await gate
        return inner.getMany(names)
      }
    }
  }
  const history = new FragmentHistory({
    settings: new HistorySettings({ days: 1, bytes: 1e9, fragments: 1, packer: syncPacker }),
    ...{ fragment: 0, storage: { ...storeWith(), lane }, clock: machine },
    logger: silentLog
  })
  history.follow()
  const position = { index: 0 }
  const log = { keys, position, abandoned: () => false, sleep: (ms: number) => machine.sleep(ms) }
  const recorder = history.lead(log, led())
  const pass = async (promise: Promise<unknown>) => {
    let isOver = false
    void promise.then(() => (isOver = true))
    await time.run(() => isOver)
  }
  const write = async (n: number) => {
    history.ended(session({ n, begun: machine.now() }), GlobalStatus.Committed, 0)
    recorder.appended(++position.index, true)
    await pass(recorder.saved(position.index))
  }
  for (let n = 1; n <= FIRST; n++) await write(n)
  const listed = recorder.list({ filter: {}, limit: 100 })
  await pass(machine.sleep(5))
  t.is(reads, 1)
  for (let n = FIRST + 1; n <= 40; n++) await write(n)
  t.false(data.values.has(keys.history(1)), 'the first segment is deleted')
  go()
  await pass(listed)
  t.true((await listed).items.length >= FIRST)
})
