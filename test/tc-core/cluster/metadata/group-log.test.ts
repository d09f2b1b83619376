// The record of transaction groups on a store that loses data: it is not continued, and what was lost is not reported as durable.

import test from 'ava'
import { GroupLog } from '../../../../tc-core/cluster/metadata/group-log.ts'
import { type GroupChange, NO_CHANGE } from '../../../../tc-core/link/group-state.ts'
import { Keys } from '../../../../tc-core/replication/keys.ts'
import { Abandoned } from '../../../../tc-core/replication/slot.ts'
import { MemoryData } from '../../../../tc-core/storage/memory.ts'
import { storeWith } from '../../../support/profile.ts'
import { controlled } from '../../../support/storage.ts'

const keys = new Keys('test', 'groups')
const never = () => false

function started(id: string): GroupChange {
  return { kind: 'gateway-started', gateway: { id, name: id, url: '', localUrl: '', network: '' } }
}

function open(data: MemoryData, writer: bigint, before: (call: string) => void = () => {}, linearizableReads = true) {
  const losses: string[] = []
  const log = new GroupLog({
    lane: controlled(data, { before }).lane('groups'),
    storage: storeWith({ linearizableReads }),
    cluster: 'test',
    node: `n${writer}`,
    writer,
    sleep: async () => {},
    onLoss: (error) => void losses.push(error.message),
    onTrouble: () => {},
    abandoned: () => losses.length > 0
  })
  return { log, losses }
}

async function threeRecords() {
  const data = new MemoryData()
  const opened = open(data, 1n)
  for (const id of ['a', 'b', 'c']) await opened.log.change(started(id), never)
  return { data, ...opened }
}

test('groups are not changed behind a gap in their log', async (t) => {
  const { data, log, losses } = await threeRecords()
  data.values.delete(keys.entry(2))
  const found = new Map(data.values)
  await t.throwsAsync(log.change(started('d'), never), { instanceOf: Abandoned })
  t.true(losses[0]!.includes(`${keys.entry(2)} is missing`))
  t.deepEqual(data.values, found)
})

test('a change of groups that expires while the log is checked is not written', async (t) => {
  const { data } = await threeRecords()
  let isExpired = false
  const { log } = open(data, 2n, (call) => void (isExpired ||= call === 'getMany'))
  await log.change(NO_CHANGE, never)
  isExpired = false
  const found = new Map(data.values)
  await t.throwsAsync(
    log.change(started('d'), () => isExpired),
    { instanceOf: Abandoned }
  )
  t.deepEqual(data.values, found)
})

test('a state of groups that the store has lost is not reported', async (t) => {
  const { data, log, losses } = await threeRecords()
  data.values.delete(keys.entry(3))
  await t.throwsAsync(log.change(NO_CHANGE, never), { instanceOf: Abandoned })
  t.is(losses.length, 1)
})

test('a finished move is not taken back by a log that another node has continued on an older copy', async (t) => {
  const { data, log, losses } = await threeRecords()
  const move = { id: 'm', groups: ['g'], to: 'nodes', patience: 1_000 }
  await log.change({ kind: 'move-began', move, after: '' }, never)
  await log.change({ kind: 'move-finished', id: 'm' }, never)
  for (const index of [4, 5]) data.values.delete(keys.entry(index))
  const other = open(data, 2n)
  for (const id of ['d', 'e', 'f']) await other.log.change(started(id), never)
  await t.throwsAsync(log.change(NO_CHANGE, never), { instanceOf: Abandoned })
  t.is(losses.length, 1)
})

test('if reads may be stale, no state is reported while the last known record cannot be read', async (t) => {
  const data = new MemoryData()
  let calls = 0
  const { log, losses } = open(data, 1n, () => void calls++, false)
  const known = await log.change(started('a'), never)
  const kept = new Map(data.values)
  data.values.clear()
  const other = open(data, 2n)
  for (const id of ['b', 'c']) await other.log.change(started(id), never)
  calls = 0
  await t.throwsAsync(
    log.change(NO_CHANGE, () => calls > 10),
    { instanceOf: Abandoned }
  )
  t.deepEqual(losses, [])
  data.values.clear()
  for (const entry of kept) data.values.set(...entry)
  t.deepEqual(await log.change(NO_CHANGE, never), known)
  // If it lasts, a probe shows that the reads are not stale.
  data.values.clear()
  await t.throwsAsync(log.change(NO_CHANGE, never), { instanceOf: Abandoned })
  t.is(losses.length, 1)
})
