// A follower applies records late, but is complete whenever that matters.

import test from 'ava'
import { Writer } from '../../../../tc-core/base/bytes.ts'
import { DEFAULT_LIMITS } from '../../../../tc-core/base/limits.ts'
import {
  type Effect,
  SessionBegun,
  SessionEnded,
  StatusChanged,
  writeEffect
} from '../../../../tc-core/core/model/effects.ts'
import type { FragmentHistory } from '../../../../tc-core/history/fragment-history.ts'
import type { ReplicaOptions } from '../../../../tc-core/replica/common/replica-options.ts'
import { LogView } from '../../../../tc-core/replica/follower/log-view.ts'
import { DELAY_MS, MAX_WAITING_BYTES } from '../../../../tc-core/replica/follower/waiting-records.ts'
import { encodeRecord, RecordKind } from '../../../../tc-core/replication/record.ts'
import { GlobalStatus } from '../../../../tc-core/wire/messages/codes.ts'
import { Machine } from '../../../sim/machine.ts'
import { Network } from '../../../sim/network.ts'
import { Time } from '../../../sim/time.ts'
import { storeWith } from '../../../support/profile.ts'
import { random } from '../../core/random.ts'

const xid = (n: number) => `a:1:${n}`
const begun = (n: number, transactionName = '') => ({ type: SessionBegun.code, xid: xid(n), transactionName }) as Effect
const ended = (n: number): Effect => ({ type: SessionEnded.code, xid: xid(n), status: GlobalStatus.Committed })

function follower(history: Pick<FragmentHistory, 'ended' | 'wants'> | null = null) {
  const time = new Time()
  const clock = new Machine('n', 'n', new Network(time, random(1)), random(2))
  const options = {
    cluster: 'test',
    fragment: 0,
    storage: { ...storeWith(), lane() {} },
    clock,
    settings: { limits: DEFAULT_LIMITS }
  }
  const failures: unknown[] = []
  const events = { trouble() {}, failed: (error: unknown) => void failures.push(error) }
  const view = new LogView(options as unknown as ReplicaOptions, events, history as FragmentHistory | null)
  const receive = (effects: readonly Effect[], kind: number = RecordKind.Data) => {
    const w = new Writer()
    for (const effect of effects) writeEffect(w, effect)
    const index = view.position.index + 1
    const bytes = encodeRecord({ kind, index, term: 1, writer: 1n, node: 'other', payload: w.written })
    view.receive(bytes)
    // A link uses its buffer again.
    bytes.fill(0)
  }
  const pass = (ms: number) => {
    let isOver = false
    time.after(ms, () => (isOver = true))
    return time.run(() => isOver)
  }
  return { view, receive, pass, failures }
}

test('a transaction that ends within a second leaves only its outcome, and others appear without further records', async (t) => {
  const { view, receive, pass } = follower()
  receive([begun(2), begun(4)])
  await pass(DELAY_MS - 10)
  receive([ended(2)])
  t.deepEqual([view.position.index, view.state.sessions.size], [2, 0])
  await pass(2 * DELAY_MS)
  t.is(view.state.outcome(xid(2)), GlobalStatus.Committed)
  t.truthy(view.state.live(xid(4)))
  t.is(view.state.lastSequence, 1, 'only one session was created')
})

test('nothing waits behind a change of leader, or when the complete state is asked for', (t) => {
  const { view, receive } = follower()
  receive([begun(2)])
  receive([], RecordKind.Lead)
  t.deepEqual([view.lastLead.node, view.state.sessions.size], ['other', 1])
  receive([begun(4)])
  t.is(view.complete().sessions.size, 2)
})

test('limit: if too many bytes wait, the oldest records are applied at once', (t) => {
  const { view, receive } = follower()
  const name = 'x'.repeat(MAX_WAITING_BYTES / 32)
  for (let n = 1; n <= 100; n++) receive([begun(n, name)])
  const waiting = 100 - view.state.sessions.size
  t.true(waiting > 16 && waiting <= 32, `${waiting} records wait`)
})

test('the history learns how long ago a transaction has ended', async (t) => {
  const ages: (number | undefined)[] = []
  const { view, receive, pass } = follower({ wants: () => true, ended: (...given) => void ages.push(given[3]) })
  receive([begun(2), ended(2)])
  await pass(300)
  view.complete()
  t.true(ages.length === 1 && Math.abs(ages[0]! - 300) <= 1, String(ages))
})

test('a record that cannot be applied later is reported, unless the view has ended', async (t) => {
  const [going, over] = [follower(), follower()]
  for (const { receive } of [going, over]) receive([{ type: StatusChanged.code, xid: xid(2), status: 2 }])
  over.view.end()
  for (const { pass } of [going, over]) await pass(2 * DELAY_MS)
  t.deepEqual([going.failures.length, over.failures.length], [1, 0])
})
