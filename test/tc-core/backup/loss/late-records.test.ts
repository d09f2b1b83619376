// accept-loss beside records that arrive after a loss: none is deleted unread, and none misleads a later reader.

import test from 'ava'
import { toolLog } from '../../../../tc-core/backup/stored-state.ts'
import { catchUp } from '../../../../tc-core/replication/follow.ts'
import { GlobalStatus as S } from '../../../../tc-core/wire/messages/codes.ts'
import { withProfile } from '../../../support/profile.ts'
import { random } from '../../core/random.ts'
import { begin, branch, keysOf, removed, status, unlocked, WrittenStore, xidOf } from './written-store.ts'

const [A, B] = [xidOf(1), xidOf(2)]
const KEYS = keysOf()
const unordered = ({ storage }: WrittenStore) => withProfile(storage, { firstKey: null })

test('a decision that arrives while the question is open ends the command, and counts in the next', async (t) => {
  const store = new WrittenStore().write([[begin(A), branch(A, 1)]])
  await store.report(8, [], { from: 9 })
  const agree = async () => store.put(9, [status(A, S.Committing)])
  await t.throwsAsync(store.accept({ agree }), { message: /has changed meanwhile: repeat the command/ })
  await store.accept()
  t.deepEqual((await store.read()).open(A), [S.Committing, 1])
})

test('the search goes on behind a record at the end of its reach', async (t) => {
  const store = new WrittenStore().write([[begin(A), branch(A, 1)]])
  store.put(1_005, [])
  store.put(1_006, [status(A, S.Committing)])
  await store.report(5, [], { from: 6 })
  await store.accept({ first: unordered(store) })
  t.deepEqual((await store.read()).open(A), [S.Committing, 1])
})

test('a paused replica whose log ends at a late record does not go on with its old state', async (t) => {
  const store = new WrittenStore().write([[begin(A), branch(A, 1)], [], [begin(B)], [], [status(A, S.Committing)]])
  const applied: number[] = []
  const machine = { apply: ({ index }: { index: number }) => applied.push(index) }
  let trouble = ''
  const access = { ...store.calls.access(store.storage, 0), abandoned: () => trouble.includes('lost data') }
  const replica = toolLog({ ...access, onTrouble: (error) => void (trouble = error?.message ?? '') }, machine as never)
  await catchUp(replica)
  // The store loses this manifest too, so the replica does not notice the new one with the same number.
  Object.assign(replica.position, { manifest: 1, snapshot: 2 })
  for (const index of [2, 3, 4]) store.values.delete(KEYS.entry(index))
  await store.report(2, [], { from: 3 })
  await store.accept()
  await t.throwsAsync(catchUp(replica))
  t.regex(trouble, /lost data.*e:0+5 is missing/)
  t.deepEqual(applied, [1, 2, 3, 4, 5])
})

test('nothing is late without a halt, so what lies behind a gap stays', async (t) => {
  const store = new WrittenStore().write([[begin(A), branch(A, 1)], null, [status(A, S.Committing)]])
  store.values.set(KEYS.manifest(1), Buffer.from('damaged'))
  await store.accept()
  t.deepEqual([store.records(3).length, String(store.values.get(KEYS.manifest(1)))], [1, 'damaged'])
})

test('the last record of the log is not late, even if a deposed leader has written it', async (t) => {
  const store = new WrittenStore()
    .write([begin(A)])
    .lead(2)
    .write([[]])
  store.put(5, [], { term: 2 })
  await store.report(4, [], { from: 5 })
  await store.accept()
  t.deepEqual(
    [3, 5].map((index) => store.values.has(KEYS.entry(index))),
    [true, false]
  )
})

/** Returns what a kill would leave after each write from now on. */
function leftByKills({ values }: WrittenStore): Map<string, Buffer>[] {
  const all: Map<string, Buffer>[] = []
  for (const name of ['set', 'delete'] as const) {
    const write = values[name].bind(values) as (...args: unknown[]) => unknown
    values[name] = ((...args: unknown[]) => {
      const result = write(...args)
      all.push(new Map(values))
      return result
    }) as never
  }
  return all
}

test('a command that is killed after any write, and repeated, ends like one that is not', async (t) => {
  const story = [
    [branch(A, 1, 't:1')],
    [status(A, S.Rollbacking), unlocked(A, 1), removed(A, 1), branch(B, 2, 't:1')],
    [status(B, S.Rollbacking)]
  ]
  for (let seed = 1; seed <= 24; seed++) {
    const chance = random(seed)
    const resultOf = async (store: WrittenStore) => {
      await store.accept({ first: seed % 2 ? unordered(store) : store.storage })
      const { open, holder, index } = await store.read()
      const behind = [...store.values.keys()].filter((key) => key.startsWith('{test:0}:e:') && key > KEYS.entry(index))
      t.deepEqual(behind, [], `seed ${seed}`)
      return [open(A), open(B), holder('1')?.xid]
    }
    const store = new WrittenStore().write([[begin(A), begin(B)]])
    const first = 3 + chance.below(chance.pick([5, 60, 900]))
    for (const [i, effects] of story.entries()) if (chance.below(4) > 0) store.put(first + i, effects)
    if (chance.below(2) > 0) store.values.set(KEYS.entry(first + 3 + chance.below(8)), Buffer.from('damaged'))
    const reported = first - 1 + chance.below(5)
    await store.report(reported, [], { from: reported + 1 })
    const kills = leftByKills(store)
    const expected = await resultOf(store)
    for (const [n, values] of kills.entries()) {
      const killed = new WrittenStore(0)
      for (const [key, bytes] of values) killed.values.set(key, bytes)
      t.deepEqual(await resultOf(killed), expected, `seed ${seed}, write ${n}`)
    }
  }
})
