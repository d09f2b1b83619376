// The check of durability, for every mixture of up to three shards. test/kv/durability.kv.ts asks real stores.
import test from 'ava'
import type { StoreMember } from '../../../tc-core/storage/common/port.ts'
import { checked } from '../../../tc-core/storage/durability.ts'
import { openStorage } from '../../../tc-core/storage/open.ts'
import { silentLog } from '../../support/log.ts'
import { sequencesOf } from '../../support/sequences.ts'

const [SAFE, LAZY, SILENT] = [{ lazy: [] }, { lazy: ['it flushes once a second'] }, {}]
/** What the members of a shard say about their settings. */
const SHARDS = {
  safe: [SAFE, SAFE],
  'safe with a silent spare': [SILENT, SAFE],
  lazy: [SAFE, LAZY],
  silent: [SILENT, SILENT]
}
type Shard = keyof typeof SHARDS

async function storeOf(shards: readonly Shard[]) {
  const members = async () => shards.map((shard) => SHARDS[shard] as StoreMember[])
  return checked(Object.assign(await openStorage('memory:'), { members }), silentLog)
}

test('a store is durable only if every shard has told its settings, and no member is lazy', async (t) => {
  for (const shards of [[], ...sequencesOf(Object.keys(SHARDS) as Shard[], 3)]) {
    const store = await storeOf(shards)
    const why = store.whyNotDurable ?? ''
    await store.close()
    if (shards.includes('lazy')) t.regex(why, /one crash can rewind .*\(it flushes once a second\)/, shards.join())
    else if (shards.includes('silent') || shards.length === 0) t.regex(why, /has not told its settings/, shards.join())
    else t.is(why, '', shards.join())
  }
})

test('a store becomes durable only when the last silent shard has answered', async (t) => {
  const shards: Shard[] = ['silent', 'silent']
  const store = await storeOf(shards)
  t.teardown(() => store.close())
  for (const index of shards.keys()) {
    t.regex(store.whyNotDurable ?? '', /has not told its settings/)
    shards[index] = 'safe'
    await store.members!()
  }
  t.is(store.whyNotDurable, null)
})

test('callers that ask a waiting store at the same time share one round', async (t) => {
  const store = await storeOf(['silent'])
  t.teardown(() => store.close())
  const [first, second] = await Promise.all([store.members!(), store.members!()])
  t.is(first, second)
  t.not(await store.members!(), first)
})
