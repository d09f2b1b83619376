// Wall clocks are set forward and back by seconds and hours while a cluster is under load. This must not affect anything that depends on durations,
// and transactions keep their timeouts, also after a change of leader.
import test from 'ava'
import { GlobalStatus } from '../../tc-core/wire/messages/codes.ts'
import { fragmentOf } from '../../tc-core/wire/xid.ts'
import { longUnless } from '../support/long-test.ts'
import { runs } from '../support/runs.ts'
import { Steady } from './steady.ts'

const FRAGMENTS = 3
const HOUR_MS = 3_600_000
const TIMEOUT_MS = 60_000

for (const ms of [3_000, -3_000, HOUR_MS, -HOUR_MS]) {
  longUnless(Math.abs(ms) === HOUR_MS)(
    `the clocks of a node and a gateway are corrected by ${ms / 1_000} s: no link breaks, no leader changes, no new request fails`,
    async (t) => {
      const steady = new Steady(7, FRAGMENTS)
      await steady.settled()
      const pace = runs(20, 2)
      steady.load(pace)
      await steady.advance(500)
      const { nodes, gateways } = steady.cluster
      const home = steady.leaders
      const warnings = steady.warnings.length
      nodes[0]!.machine.correct(ms)
      gateways[0]!.machine.correct(ms)
      await steady.advance(200)
      // When the clock jumps ahead by an hour, open transactions are older than their timeout.
      const { length: timedOut } = steady.failures
      t.true(ms === HOUR_MS ? timedOut < 50 : timedOut === 0, `${timedOut} failed at once`)
      const atOnce = steady.warnings.slice(warnings)
      const timeouts = ms === HOUR_MS ? atOnce.filter((text) => text.endsWith('is timeout and will be rollback')) : []
      t.true(timeouts.length <= timedOut, `${timeouts.length} timeouts, but ${timedOut} failures`)
      await steady.advance(5_000)
      t.is(steady.failures.length, timedOut)
      t.deepEqual(steady.leaders, home)
      t.deepEqual(steady.warnings.slice(warnings), timeouts)
      t.true(steady.figures(steady.time.now - 1_000, () => true).commits > 600 / pace)
    }
  )
}

test('a transaction that began after the clock of its node was corrected by an hour keeps its full timeout under the next leader', async (t) => {
  const steady = new Steady(8, FRAGMENTS)
  await steady.settled()
  const [wrong] = steady.cluster.nodes
  wrong!.kill(false)
  wrong!.start()
  wrong!.machine.correct(-HOUR_MS)
  await steady.settled()
  wrong!.machine.correct(HOUR_MS)
  await steady.advance(300)
  const xids: string[] = []
  while (xids.length < 5) {
    const begun = await answer(steady, { type: 1, timeout: TIMEOUT_MS, transactionName: 'clocks' })
    if (steady.leaders[fragmentOf(begun.xid)] === wrong!.name) xids.push(begun.xid)
  }
  wrong!.kill(false)
  await steady.until(() => !steady.leaders.includes(undefined))
  await steady.advance(TIMEOUT_MS / 2)
  for (const xid of xids.slice(1)) {
    const committed = await answer(steady, { type: 7, xid, extraData: '' })
    t.is(committed.globalStatus, GlobalStatus.Committed)
  }
  await steady.advance(TIMEOUT_MS / 2 + 2_000)
  const late = await answer(steady, { type: 15, xid: xids[0], extraData: '' })
  t.true([GlobalStatus.TimeoutRollbacked, GlobalStatus.Finished].includes(late.globalStatus), `${late.globalStatus}`)
})

test('a clock that was a year ahead delays no timeout once it is corrected', async (t) => {
  const steady = new Steady(9, 1, { nodes: 1 })
  await steady.settled()
  const { machine } = steady.cluster.nodes[0]!
  const xids: string[] = []
  for (const hours of [8_760, -8_760]) {
    machine.correct(hours * HOUR_MS)
    await steady.advance(300)
    xids.push((await answer(steady, { type: 1, timeout: 10_000, transactionName: 'clocks' })).xid)
  }
  for (const expected of [GlobalStatus.Begin, GlobalStatus.Finished]) {
    await steady.advance(6_000)
    for (const xid of xids) t.is((await answer(steady, { type: 15, xid, extraData: '' })).globalStatus, expected)
  }
})

/** Sends a request and advances virtual time until it is answered. */
async function answer(steady: Steady, message: { type: number; [field: string]: unknown }) {
  let answered: { [field: string]: any } | null | undefined
  void steady.ask(message as never).then((given) => (answered = given))
  await steady.until(() => answered !== undefined)
  return answered!
}
