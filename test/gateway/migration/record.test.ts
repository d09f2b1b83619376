// The record of transaction groups: which gateways take part in moves, and which moves are allowed.
import test from 'ava'
import {
  changed,
  type GroupChange,
  type GroupState,
  type MovingGateway,
  NO_MOVES
} from '../../../tc-core/link/group-state.ts'

/** Applies changes that are not refused. */
function after(...changes: GroupChange[]): GroupState {
  return changes.reduce((state, change) => {
    const next = changed(state, change)
    if (typeof next === 'string') throw new Error(next)
    return next
  }, NO_MOVES)
}

const gateway = (id: string, more: Partial<MovingGateway> = {}): GroupChange => ({
  kind: 'gateway-started',
  gateway: { id, name: id, url: '', localUrl: '', network: 'n', ...more }
})
const began = (id: string, last: string): GroupChange => ({
  kind: 'move-began',
  move: { id, groups: ['orders'], to: 'nodes', patience: 1 },
  after: last
})
const URLS = { url: 'http://10.0.0.1:7091', localUrl: 'http://127.0.0.1:7091' }

test('gateways that do not listen for HTTP do not replace each other', (t) => {
  t.deepEqual(
    after(gateway('a'), gateway('b')).gateways.map(({ id }) => id),
    ['a', 'b']
  )
})

test('a gateway keeps its URL if the report of its start comes late', (t) => {
  t.deepEqual(
    after(gateway('a', URLS), gateway('a')).gateways.map(({ url }) => url),
    [URLS.url]
  )
})

test('a gateway replaces the one that listened at the same place, and no other one behind the same address', (t) => {
  const ids = (more: Partial<MovingGateway>) =>
    after(gateway('a', URLS), gateway('b', { ...URLS, ...more })).gateways.map(({ id }) => id)
  t.deepEqual(ids({}), ['b'])
  t.deepEqual(ids({ network: 'of another machine' }), ['a', 'b'])
  t.deepEqual(ids({ localUrl: 'http://127.0.0.1:7092' }), ['a', 'b'])
})

test('a move that was planned before another one is refused', (t) => {
  const state = after(began('m1', ''), { kind: 'move-finished', id: 'm1' })
  t.is(changed(state, began('m2', '')), 'other groups have moved in the meantime: try again')
  t.not(changed(state, began('m2', 'm1')), state)
})
