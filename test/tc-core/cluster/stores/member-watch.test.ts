// What follows from the members of a store: how many more may fail, and which is the fullest.
import test from 'ava'
import { systemRuntime } from '../../../../tc-core/base/runtime.ts'
import { MemberWatch } from '../../../../tc-core/cluster/stores/member-watch.ts'
import type { StoreMember } from '../../../../tc-core/storage/common/port.ts'
import { openMemory } from '../../../../tc-core/storage/memory.ts'

const memberOf = (sign: string, i: number): StoreMember => ({
  name: `m${i}`,
  address: '',
  role: sign === 'l' ? 'learner' : 'follower',
  trouble: sign === '-' ? 'no answer' : null,
  lag: 0,
  usedBytes: 10 + i,
  quotaBytes: i === 1 ? 20 : 100
})

async function watchOf(shards: StoreMember[][]): Promise<MemberWatch> {
  const members = Promise.resolve(shards)
  const watch = new MemberWatch({ ...openMemory(), members: () => members }, systemRuntime)
  watch.start()
  await members
  watch.stop()
  return watch
}

/** `+` is a healthy voter, `-` a lost one, and `l` a learner. Spaces separate shards. */
async function healthOf(shards: string, trouble: string | null = null) {
  const watch = await watchOf(shards.split(' ').map((shard) => [...shard].map(memberOf)))
  return watch.health({ store: 0, trouble, fragments: [] })
}

test('the spare members are the healthy voters beyond a majority, in the weakest shard', async (t) => {
  const spares = { '+': 0, '+++': 1, '++-': 0, '++l': 0, '++++': 1, '++++-': 1, '+++ ++-': 0 }
  for (const [shards, spare] of Object.entries(spares)) t.is((await healthOf(shards)).spare, spare, shards)
})

test('if a store works without a majority in sight, its members are only out of reach', async (t) => {
  t.is((await healthOf('+--')).spare, null)
  t.is((await healthOf('+--', 'it has no leader')).spare, 0)
})

test('the space of a store is that of the member closest to its quota', async (t) => {
  t.like(await healthOf('+++'), { usedBytes: 11, quotaBytes: 20 })
})

test('logs get 15 % of the quota, but at most half of the free space', async (t) => {
  const roomAt = async (usedBytes: number) =>
    (await watchOf([[{ ...memberOf('+', 0), usedBytes, quotaBytes: 100 }]])).logRoom
  t.deepEqual([await roomAt(10), await roomAt(90)], [15, 5])
})
