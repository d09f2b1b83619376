// What accept-loss says is lost, and what each of its steps checks before it destroys anything.

import test from 'ava'
import { needsPerson, type Plan } from '../../../../tc-core/backup/loss/plan.ts'
import { CHECKPOINT_FORMAT } from '../../../../tc-core/cluster/metadata/checkpoint.ts'
import { NodeJoined } from '../../../../tc-core/cluster/metadata/cluster-state.ts'
import { HALT_MS, MAX_REPORTS } from '../../../../tc-core/cluster/metadata/halt.ts'
import type { Effect } from '../../../../tc-core/core/model/effects.ts'
import { decodeCatalog } from '../../../../tc-core/history/segment.ts'
import { Keys } from '../../../../tc-core/replication/keys.ts'
import { decodeRecord, encodeRecord, RecordKind } from '../../../../tc-core/replication/record.ts'
import { decodeHint, encodeHint } from '../../../../tc-core/replication/snapshots.ts'
import { GlobalStatus as S } from '../../../../tc-core/wire/messages/codes.ts'
import { putRecord } from '../../../sim/peers/age.ts'
import { syncPacker } from '../../../support/sync-packer.ts'
import { begin, branch, ended, keysOf, META, status, WrittenStore, xidOf } from './written-store.ts'

const A = xidOf(1)
const DAMAGED = Buffer.from('damaged')
const GROUPS = new Keys('test', 'groups')
const CHANGED = { code: 'SEATA_ACCEPT_FAILED', message: /repeat the command/ }
const groupRecord = (index: number, text: string) =>
  encodeRecord({ kind: RecordKind.Data, index, term: 0, writer: 1n, node: 'a', payload: Buffer.from(text) })

test('the plan is plain data, and nothing is changed before the operator agrees', async (t) => {
  const store = new WrittenStore().write([[begin(A), branch(A, 1)], null, status(A, S.Committing)])
  const before = new Map(store.values)
  const agree = async (plan: Plan) => {
    t.deepEqual(structuredClone(plan), plan)
    throw new Error('no')
  }
  await t.throwsAsync(store.accept({ agree }), { message: 'no' })
  store.values.delete(keysOf().alive)
  t.deepEqual(store.values, before)
})

test('the history notes that transactions may be missing', async (t) => {
  const store = new WrittenStore().write([[begin(A), branch(A, 1)], null, status(A, S.Committing)])
  await store.accept()
  const catalog = await decodeCatalog(store.values.get(keysOf().history(1))!, syncPacker)
  t.like(catalog, { upTo: 0, omissions: [{ kind: 'lost', from: 0 }] })
})

test('the lost records are named in runs, with the last one that no process remembers', async (t) => {
  const lost = async (...reports: [index: number, from: number][]) => {
    const store = new WrittenStore().write([[], null, null, [], [], null, [], []])
    for (const [index, from] of reports) await store.report(index, [], { from })
    const { loss } = (await store.accept())!
    return [loss.lostRecords[0]!.runs.join(' '), loss.lostRecords[0]!.forgottenUpTo, needsPerson(loss)]
  }
  t.deepEqual(await lost(), ['2,3 6,6', 6, true])
  t.deepEqual(await lost([10, 3]), ['2,3 6,6 9,10', 2, true])
  t.deepEqual(await lost([10, 10], [8, 2]), ['2,3 6,6 9,10', 9, true])
  t.deepEqual(await lost([10, 10], [9, 2]), ['2,3 6,6 9,10', null, false])
})

test('a person is needed if nobody knows how much is lost, but not after a move without open transactions', async (t) => {
  const needs = async (prepare: (store: WrittenStore) => Promise<void>, evidence?: string) => {
    const store = new WrittenStore().write([[]])
    await prepare(store)
    return needsPerson((await store.accept({ evidence }))!.loss)
  }
  t.true(await needs(async () => {}, 'a file is missing'))
  t.true(await needs((store) => store.report(1, [], { fragments: [] })))
  t.true(await needs((store) => store.report(1, [], { stores: 2 })))
  t.true(await needs((store) => store.report(1, [[A, 1, 0]])))
  t.false(await needs((store) => store.report(1, [], { stores: 1 })))
  t.false(await needs((store) => store.report(1, [], { kind: 'moved', fragments: [] })))
})

test('a log that lacks an open transaction of a report has other records than before', async (t) => {
  const store = new WrittenStore().write([begin(A)])
  await store.report(1, [], { fragments: [{ fragment: 0, index: 1, xids: [A, xidOf(2)] }] })
  t.like((await store.accept())!.loss, {
    lostRecords: [{ runs: [], forgottenUpTo: null }],
    transactions: [{ isKept: true }, { xid: xidOf(2), isKept: false }]
  })
})

test('a gap that an earlier version has filled with its claim keeps the decisions behind it', async (t) => {
  const store = new WrittenStore().write([[begin(A), branch(A, 1)]]).write([[]], { term: 2 })
  store.write([status(A, S.Committing), []])
  const { loss } = (await store.accept())!
  t.deepEqual(loss.lostRecords, [{ fragment: 0, runs: [], forgottenUpTo: 3 }])
  t.like(loss.transactions, [{ outcome: 'commit', needs: 'branches' }])
  t.deepEqual((await store.read()).open(A), [S.Committing, 1])
})

test('the new log begins behind all damaged values that it would meet', async (t) => {
  const store = new WrittenStore().write([[], null, []])
  for (const index of [4, 6, 9]) store.values.set(keysOf().entry(index), DAMAGED)
  t.like(await store.accept(), { fragments: [{ replacement: { index: 7, strays: [9] } }] })
  t.deepEqual([(await store.read()).index, store.values.has(keysOf().entry(9))], [7, false])
})

test('an emptied store begins on hold and without transactions, whatever arrives late', async (t) => {
  const store = new WrittenStore(0)
  store.put(40, [begin(A), branch(A, 1), status(A, S.Committing)])
  await store.report(40, [], { from: 41, id: 'of the lost data' })
  t.deepEqual(await store.verdicts(), ['lost commit branches'])
  const { state } = await store.read()
  t.deepEqual([state.hold.isOn, state.sessions.size, store.values.has(keysOf().entry(40))], [true, 0, false])
  t.is(await store.accept(), null)
})

test('an emptied store begins on hold even if no transaction is known', async (t) => {
  const [reported, unreported] = [new WrittenStore(0), new WrittenStore(0)]
  await reported.report(40, [], { from: 41, id: 'of the lost data' })
  for (const [store, evidence] of [
    [reported, undefined],
    [unreported, 'its write-ahead log is gone']
  ] as const) {
    t.like(await store.accept({ evidence }), { loss: { isEmpty: true, isOnHold: true } })
    t.true((await store.read()).state.hold.isOn)
  }
})

const INCOMPLETE: Record<string, (store: WrittenStore) => Promise<unknown>> = {
  'the engine has lost an unknown amount': (store) => store.accept({ evidence: 'its write-ahead log is gone' }),
  'nobody remembers a lost record': (store) => store.write([null, []]).accept(),
  'a further store is given up': (store) => store.report(1, [], { stores: 2 }).then(() => store.accept()),
  'a peer has reported the data from before the store was emptied': async (store) => {
    await store.report(9, [], { id: 'earlier', node: 'peer:a', from: 10 })
    return store.accept()
  }
}

for (const [why, accept] of Object.entries(INCOMPLETE))
  test(`all fragments are put on hold without a listed transaction if ${why}`, async (t) => {
    const store = new WrittenStore().write([[]])
    t.like(await accept(store), { loss: { isOnHold: true } })
    for (const fragment of [0, 1]) t.true((await store.read(fragment)).state.hold.isOn)
  })

test('a loss that is wholly known needs no hold, and nor does the report of a stray node', async (t) => {
  for (const more of [{}, { id: 'other', from: 10 }]) {
    const store = new WrittenStore().write([[]])
    await store.report(2, [], more)
    t.like(await store.accept(), { loss: { isOnHold: false } })
  }
})

test('reports in stores that the cluster log has forgotten are listed and removed, but not those of others', async (t) => {
  const [first, second, third, foreign] = [0, 0, 0, 0].map((n) => new WrittenStore(n)) as WrittenStore[]
  const knowing = (fragment: number) => [{ fragment, index: 3, xids: [xidOf(1, fragment)] }]
  for (const [fragment, store] of [first!, second!, third!].entries())
    await store.report(0, [], { id: 'lost', stores: 3, fragments: knowing(fragment) })
  await foreign!.report(0, [], { id: 'other', fragments: knowing(3) })
  const further = async () => [second!, foreign!, third!].map(({ storage }) => storage)
  const { loss } = (await first!.accept({ further }))!
  t.deepEqual(
    loss.transactions.map(({ xid }) => xid),
    [0, 1, 2].map((fragment) => xidOf(1, fragment))
  )
  t.like(loss, { forgottenStores: 2, isOnHold: true })
  t.deepEqual(
    [second!, third!, foreign!].map(({ values }) => values.has(META.halt)),
    [false, false, true]
  )
  t.is(await first!.accept({ further }), null)
})

test('a report of lost records that arrives while the operator reads the list is not thrown away', async (t) => {
  const store = new WrittenStore().write([[begin(A), branch(A, 1)]])
  await store.report(1, [])
  const agree = () => store.report(2, [[A, 2, S.Committing]])
  await t.throwsAsync(store.accept({ agree }), { message: /n1 has meanwhile reported.*repeat the command/ })
  t.like(await store.accept(), { loss: { transactions: [{ xid: A, outcome: 'commit' }] } })
})

test('nothing is written for a fragment that the cluster log has lost', async (t) => {
  const store = new WrittenStore(1)
  await store.report(0, [], { fragments: [{ fragment: 1, index: 3, xids: [xidOf(1, 1)] }] })
  store.put(3, [begin(xidOf(1, 1))], { fragment: 1 })
  t.deepEqual(await store.verdicts(), ['lost unknown outcome'])
  t.false([...store.values.keys()].some((key) => key.startsWith('{test:1}')))
})

for (const [late, index, reports] of [
  [2, 42, 1],
  [3, 43, 2]
] as const)
  test(`after a halt, ${late} records far behind the end are ${reports > 1 ? 'damage' : 'late'}, and the new log follows them`, async (t) => {
    const store = new WrittenStore().write([[begin(A), branch(A, 1)]])
    for (let n = 0; n < late; n++) store.put(40 + n, [status(A, S.Committing)])
    await store.report(40, [], { from: 41 })
    t.is((await store.accept())!.loss.reports.length, reports)
    const read = await store.read()
    t.deepEqual([read.index, read.open(A)], [index, [S.Committing, 1]])
  })

for (const [what, change] of Object.entries({
  'the missing record is back': (store: WrittenStore) => store.put(2, []),
  'a further record has come': (store: WrittenStore) => store.put(9, []),
  'the next index is taken': (store: WrittenStore) => store.values.set(keysOf().entry(5), DAMAGED)
}))
  test(`a log is not replaced if ${what} since the plan`, async (t) => {
    const store = new WrittenStore().write([[], null, null, []])
    await t.throwsAsync(store.accept({ agree: async () => void change(store) }), CHANGED)
    t.false(store.values.has(keysOf().manifest(1)))
    t.true(store.values.has(META.halt))
    t.not(await store.accept(), null)
    t.is(await store.accept(), null)
  })

test('processes are halted before a log is replaced, without pushing out the report of one', async (t) => {
  for (const [reports, notes] of [
    [0, 1],
    [1, 2],
    [MAX_REPORTS, MAX_REPORTS]
  ] as const) {
    const store = new WrittenStore().write([[], null, [], [], []])
    for (let n = 0; n < reports; n++) await store.report(5, [])
    const kill = (ms: number) => (ms === HALT_MS && store.values.has(META.halt) ? Promise.reject('killed') : null)
    const agree = async () => void (store.clock.sleep = async (ms) => void (await kill(ms)))
    t.is(await store.accept({ agree }).catch(String), 'killed')
    const nodes = JSON.parse(String(store.values.get(META.halt))).map(({ node }: any) => node)
    t.deepEqual([nodes.length, nodes.includes('accept-loss')], [notes, reports < MAX_REPORTS])
    t.false(store.values.has(keysOf().manifest(1)))
  }
})

test("the substitute for the groups' last record keeps the moves before it", async (t) => {
  const store = new WrittenStore()
  store.values.set(GROUPS.entry(1), groupRecord(1, '{"places":["moved"]}')).set(GROUPS.entry(2), DAMAGED)
  store.values.set(GROUPS.entry(9), DAMAGED)
  t.false(needsPerson((await store.accept())!.loss))
  t.is(String(decodeRecord(store.values.get(GROUPS.entry(2))!, 2, '').payload), '{"places":["moved"]}')
  t.false(store.values.has(GROUPS.entry(9)))
})

test('no substitute replaces a record that was put back since the plan', async (t) => {
  const store = new WrittenStore()
  const record = groupRecord(1, '{}')
  store.values.set(GROUPS.entry(1), DAMAGED)
  await t.throwsAsync(store.accept({ agree: async () => void store.values.set(GROUPS.entry(1), record) }), CHANGED)
  t.is(store.values.get(GROUPS.entry(1)), record)
})

test('substitutes in the cluster log replace its checkpoint', async (t) => {
  const store = new WrittenStore()
  putRecord(store.values, 'test', 3, [])
  store.values.set(META.checkpoint(CHECKPOINT_FORMAT), Buffer.from('the state with record 2'))
  t.like(await store.accept(), { loss: { newStoreId: null }, clusterLog: { kind: 'mend' } })
  t.deepEqual([store.values.has(META.entry(2)), store.values.has(META.checkpoint(CHECKPOINT_FORMAT))], [true, false])
})

test('without the cluster log, fragment 0 stays the only home if all open locks are there', async (t) => {
  const B = xidOf(2, 1)
  const homesAfter = async (first: Effect[], second: Effect[]) => {
    const store = new WrittenStore(0).write([first]).write([second], { fragment: 1 }).write([[]], { fragment: 2 })
    await store.accept()
    const log = store.calls.clusterLog(store.storage, 'test')
    await log.readOn()
    t.is(log.state.total, 3)
    return log.state.fragments
  }
  const holding = [begin(A), branch(A, 1, 't:1')]
  t.is(await homesAfter(holding, []), 1)
  t.is(await homesAfter([], [begin(B), branch(B, 1, 't:2', 0)]), 1)
  t.is(await homesAfter(holding, [begin(B), branch(B, 1, 'u:1')]), 3)
  t.is(await homesAfter(holding, [begin(B), branch(B, 1, 'u:1', 2)]), 3)
  t.is(await homesAfter([], []), 3)
})

test('a repair that waits is given up with a halt and a hold, because the missing process may have known more', async (t) => {
  const call = { id: '1:1', round: 1, names: ['gone'], age: 5, at: 1 }
  const store = new WrittenStore().write([[], [], []])
  store.values.set(META.rollCall, Buffer.from(JSON.stringify(call)))
  t.like(await store.accept(), { processes: 'halt', loss: { isRepairing: true, isOnHold: true } })
  t.deepEqual([store.slept.includes(HALT_MS), store.values.has(META.rollCall)], [true, false])
})

test('a full note about other data halts nobody, so the command adds its own report', async (t) => {
  const store = new WrittenStore().write([[], null, []])
  for (let n = 0; n < MAX_REPORTS; n++) await store.report(0, [], { id: 'other' })
  let note = ''
  store.clock.sleep = async () => void (note = String(store.values.get(META.halt)))
  await store.accept()
  t.like(JSON.parse(note).at(-1), { node: 'accept-loss', kind: 'lost' })
  t.regex(JSON.parse(note).at(-1).evidence, /e:0+2 is damaged/)
})

test('late values are searched only after a halt, and only behind a log that has lost its end', async (t) => {
  const lateAround = async (records: ([] | null)[], had: number, kind: 'lost' | 'moved') => {
    const store = new WrittenStore().write(records)
    await store.report(had, [], { kind })
    const { dropsLate, searchedAround } = (await store.accept())!.fragments[0]!
    return dropsLate ? searchedAround : null
  }
  t.is(await lateAround([[]], 5, 'lost'), 5)
  t.is(await lateAround([[]], 1, 'lost'), null)
  t.is(await lateAround([[]], 5, 'moved'), null)
  t.is(await lateAround([[], null, [], [], []], 5, 'lost'), null)
})

test('the hint keeps how far the log was trimmed, unless that lies beyond the new snapshot', async (t) => {
  for (const [before, after] of [
    [2, 2],
    [900, 0]
  ] as const) {
    const store = new WrittenStore().write([[], [], null, []])
    store.values.set(keysOf().hint, encodeHint({ k: 0, trimmed: before }))
    await store.accept()
    t.deepEqual(decodeHint(store.values.get(keysOf().hint)), { k: 1, trimmed: after })
  }
})

test('a damaged fragment that the cluster log does not name is mended too, so that a second run finds nothing', async (t) => {
  const store = new WrittenStore(1).write([[], null, [], [], []], { fragment: 1 })
  await store.report(0, [], { fragments: [{ fragment: 1, index: 5, xids: [] }] })
  await store.accept()
  t.is((await store.read(1)).index, 6)
})

test('a log has the same records as before if it has all open transactions of a report, or their outcomes', async (t) => {
  const store = new WrittenStore().write([[begin(A), begin(xidOf(2)), ended(xidOf(2), S.Committed)]])
  await store.report(1, [], { fragments: [{ fragment: 0, index: 1, xids: [A, xidOf(2)] }] })
  t.deepEqual((await store.accept())!.loss.lostRecords, [])
})

test('a history that cannot be read is no reason to go on without its decisions', async (t) => {
  const store = new WrittenStore().write([begin(A), null, []])
  const lane = store.storage.lane('0')
  const get = (key: string) => (key.includes(':h:') ? Promise.reject(new Error('stopped')) : lane.get(key))
  const first = { ...store.storage, lane: () => Object.assign(store.storage.lane('0'), { get }) }
  await t.throwsAsync(store.accept({ first }), { message: 'stopped' })
})

test('the reports tell the whole loss only if every member has made one, and no repair waits for another', async (t) => {
  const isOpenEnded = async (nodes: string[], call?: object) => {
    const store = new WrittenStore().write([[]])
    const joined = (name: string) => ({ type: NodeJoined.code, name, link: '', http: '' }) as const
    putRecord(store.values, 'test', 2, [joined('a'), joined('b')])
    for (const node of nodes) await store.report(1, [], { node })
    if (call) store.values.set(META.rollCall, Buffer.from(JSON.stringify(call)))
    if (nodes.length === 0) store.write([null, []])
    const { loss } = (await store.accept())!
    t.false(loss.isRepairing)
    return loss.isOpenEnded
  }
  t.false(await isOpenEnded(['a', 'b']))
  t.false(await isOpenEnded([]), 'the store itself shows where the damage ends')
  t.true(await isOpenEnded(['a', 'no member']))
  t.true(await isOpenEnded(['a', 'b'], { id: '1:1', round: 1, names: ['gone'], age: 5, at: 1 }))
})

test('damage to the logs of the cluster alone casts no doubt on open transactions', async (t) => {
  const store = new WrittenStore().write([begin(A)])
  store.values.set(GROUPS.entry(1), DAMAGED)
  t.deepEqual((await store.accept())!.loss.transactions, [])
})

test('a plan that would damage a log is not carried out', async (t) => {
  const changes: ((plan: any) => unknown)[] = [
    (plan) => (plan.processes = 'leave'),
    ({ fragments: [{ replacement, has }] }) => (replacement.index = has),
    ({ fragments: [{ replacement }] }) => replacement.strays.push(replacement.index + 1)
  ]
  for (const change of changes) {
    const store = new WrittenStore().write([[], null, []])
    await t.throwsAsync(store.accept({ agree: async (plan) => void change(plan) }), { message: /invariant violated/ })
    t.false(store.values.has(keysOf().manifest(1)))
  }
})

test('all fragments of an emptied store are on hold, wherever the first command was interrupted', async (t) => {
  for (let writes = 0, isKilled = true; isKilled; writes++) {
    const store = new WrittenStore(0)
    const fragments = [0, 1].map((fragment) => ({ fragment, index: 3, xids: [xidOf(1, fragment)] }))
    await store.report(0, [], { fragments, id: 'of the lost data' })
    let left = writes
    const lane = (name: any) => {
      const real: any = store.storage.lane(name)
      for (const method of ['set', 'setIfAbsent', 'delete']) {
        const write = real[method].bind(real)
        real[method] = (...args: unknown[]) => (left-- > 0 ? write(...args) : Promise.reject('killed'))
      }
      return real
    }
    const first = store.accept({ first: { ...store.storage, lane }, lockParts: 4 })
    isKilled = (await first.catch((error) => (error === 'killed' ? error : Promise.reject(error)))) === 'killed'
    left = Infinity
    if (isKilled) await store.accept({ lockParts: 4 })
    const log = store.calls.clusterLog(store.storage, 'test')
    await log.readOn()
    t.like(log.state, { lockParts: 4, ...(!isKilled && { total: 2 }) }, `${writes} writes`)
    for (let fragment = 0; fragment < log.state.total; fragment++)
      t.true((await store.read(fragment)).state.hold.isOn, `${writes} writes`)
  }
})
