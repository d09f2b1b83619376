// What a move does with gateways that are silent, gone or unknown, and when it ends half.
import test from 'ava'
import type { Survey } from '../../../gateway/migration/move-plan.ts'
import { GatewayGone, type GatewayPeer, type MoveRequest, Mover } from '../../../gateway/migration/mover.ts'
import {
  changed,
  type GroupRecord,
  type GroupState,
  type MovingGateway,
  NO_MOVES,
  NODES
} from '../../../tc-core/link/group-state.ts'
import { TestClock } from '../../support/clock.ts'

const UPSTREAMS: Survey['upstreams'] = [
  [NODES, []],
  ['java', []]
]
const REQUEST: MoveRequest = {
  groups: ['orders'],
  to: NODES,
  patience: 300,
  quietBelow: 0,
  dryRun: false,
  gone: []
}
const SILENT = new Error('connect EHOSTUNREACH')

/** A mover with gateways that answer as given by their ids, and the record. */
function start(gateways: Record<string, { name?: string; fails?: Error; isQuiet?: boolean }>, known: string[] = []) {
  let state: GroupState = {
    ...NO_MOVES,
    gateways: Object.entries(gateways).map(
      ([id, { name = id }]): MovingGateway => ({ id, name, url: `http://${id}`, localUrl: '', network: '' })
    )
  }
  const heard: Record<string, GroupState> = {}
  const survey = { upstreams: UPSTREAMS, uses: [], seen: ['orders'], learnedFor: 0 }
  const record: GroupRecord = {
    change: async (change) => {
      const next = changed(state, change)
      if (typeof next === 'string') return { refused: next }
      state = next
      return { state }
    },
    openTransactions: async () => []
  }
  const peer = ({ id }: MovingGateway): GatewayPeer => {
    const { fails, isQuiet = true } = gateways[id]!
    const answer = async <T>(value: T) => {
      if (fails) throw fails
      return value
    }
    return {
      survey: () => answer(survey),
      adopt: (newest) => {
        if (!fails) heard[id] = newest
        return answer(isQuiet)
      }
    }
  }
  const open = { open: 0, oldest: 0, wait: 0, xids: [] as string[] }
  const clock = TestClock.automatic()
  const mover = new Mover({
    clock,
    record,
    upstreams: UPSTREAMS,
    configured: () => 'java',
    peer,
    gateways: () => known,
    serves: async () => true,
    openAt: () => async () => open,
    id: () => `move ${Math.random()}`
  })
  const move = async (more: Partial<MoveRequest> = {}, cancelled = () => false): Promise<string> => {
    const lines: string[] = []
    try {
      for await (const line of mover.move({ ...REQUEST, ...more }, cancelled)) lines.push(line)
    } catch (error) {
      lines.push((error as Error).message)
    }
    return lines.join('\n')
  }
  return { move, record, heard, open, clock, state: () => state }
}

test('a gateway that answers takes part in a move, even if somebody says that it has ended', async (t) => {
  const { move, heard, state } = start({ old: { name: 'g1', fails: SILENT }, new: { name: 'g1' }, other: {} })
  t.regex(await move(), /the gateway g1 at http:\/\/old does not answer: .*EHOSTUNREACH.* add --gone g1/)
  t.deepEqual(heard, {})
  t.regex(await move({ gone: ['g1'] }), /moved to nodes/)
  t.deepEqual(
    state().gateways.map(({ id }) => id),
    ['new', 'other']
  )
  t.deepEqual(Object.keys(heard), ['new', 'other'])
})

test('all silent gateways are named at once, and those that have certainly ended need no --gone', async (t) => {
  const { move } = start({ a: { fails: SILENT }, b: { fails: SILENT }, c: { fails: new GatewayGone() }, d: {} })
  t.is((await move()).match(/--gone/g)?.length, 2)
  t.regex(await move({ gone: ['a', 'b'] }), /moved to nodes/)
})

test('no group moves while a gateway has no Java servers', async (t) => {
  const { move, state } = start({ a: {} }, ['a', 'plain'])
  t.regex(await move(), /the gateway plain has no Java servers/)
  t.deepEqual(state().places, [])
})

test('a move that nobody ends does not block the next one', async (t) => {
  const { move, record, state } = start({ a: {} })
  const lost = { id: 'lost', groups: ['payments'], to: NODES, patience: 50 }
  await record.change({ kind: 'move-began', move: lost, after: '' })
  t.regex(await move(), /^waits, because payments are being moved to nodes\n(.*\n)*moved to nodes/)
  t.deepEqual(state().places, [['orders', NODES]])
})

test('a move that is cancelled, or takes too long, ends at once for every gateway', async (t) => {
  const { move, heard, open, clock, state } = start({ a: {}, b: {} })
  Object.assign(open, { open: 1, oldest: 5_000, xids: ['x:1:1'] })
  t.regex(await move(), /1 transaction is still open, the oldest for 5\.0 s: x:1:1\. Nothing has changed\.$/)
  t.is(heard.a!.move, null)
  const begin = clock.steady()
  t.regex(await move({ patience: 15_000 }, () => true), /the move was cancelled/)
  t.true(clock.steady() - begin < 5_000)
  t.is(heard.b!.move, null)
  t.is(state().move, null)
})

test('a begin without an answer keeps its group where it is', async (t) => {
  const { move, state } = start({ a: {}, b: { isQuiet: false } })
  t.regex(await move(), /begins of the gateway b have no answer yet/)
  t.deepEqual(state().places, [])
})
