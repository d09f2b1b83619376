// The store has lost its quorum and does not answer: a short outage fails no call, and a long one gives clear errors in time.

import test from 'ava'
import { isDecision } from '../../gateway/clients/treatment.ts'
import { OUTAGE_WAIT_MS } from '../../tc-core/link/failover-times.ts'
import { BranchType } from '../../tc-core/wire/messages/codes.ts'
import { BranchRegister, GlobalBegin, GlobalRollback } from '../../tc-core/wire/messages/index.ts'
import { longUnless } from '../support/long-test.ts'
import { firstOrAll, runs } from '../support/runs.ts'
import type { Message } from './client.ts'
import { PLAIN } from './names.ts'
import type { Peer } from './peers/peer.ts'
import { Site } from './peers/site.ts'
import { PeersWorld } from './peers/world.ts'
import { Steady } from './steady.ts'

const FRAGMENTS = 8
const SEEDS = runs(1, 5)
/** How long a request may take in the middle of an outage (ms). */
const PACE_MS = runs(20, 2)
const QUICK_MS = 100
const CLEAR =
  /^TransactionException\[(no leader serves (fragment \d+|any fragment), try again later|the store does not answer: .+)\]$/

const OUTAGES = { 'is silent': { silent: true }, 'refuses all calls': { lost: 1 }, 'loses its answers': { applied: 1 } }

for (const [how, conditions] of Object.entries(OUTAGES))
  longUnless(how === 'loses its answers')(
    `no call fails while the store ${how} for 10 s, and none is executed twice`,
    async (t) => {
      for (let seed = 1; seed <= 2 * SEEDS; seed++) {
        const steady = new Steady(seed, FRAGMENTS, { locks: seed % 2 === 0 })
        const { kv, time, calls, open } = steady
        await steady.settled()
        await steady.advance(6_000)
        steady.load(PACE_MS)
        await steady.advance(400)
        const fair = kv.conditions
        kv.conditions = { ...fair, ...conditions }
        await steady.advance(10_000)
        kv.conditions = fair
        await steady.advance(4_000)
        t.deepEqual(steady.failures.slice(0, 3), [])
        t.true(steady.longest(0) > 9_900)
        t.true([...open.values()].every((since) => time.now - since < 1_000))
        const count = (field: string) => new Set(calls.map((call) => call.xid + call[field])).size
        t.true(count('xid') > 10_000 / PACE_MS)
        t.is(count('branchId'), count('xid'))
      }
    }
  )

test('no call fails at one or two peers while their database is away for 10 s', async (t) => {
  for (const [i, conditions] of Object.values(OUTAGES).entries())
    for (const count of [1, 2]) {
      const world = Object.assign(new PeersWorld({ seed: 2 * i + count }), { statementMs: 5 })
      const site = new Site('shop', world)
      const order = async ({ app }: Peer) => {
        const xid = await app!.begin(60_000)
        if (!xid || (await app!.register(xid, BranchType.TCC, PLAIN.resources[0]!, [])) === null) return false
        return app!.end(xid, 'commit')
      }
      const failedOrders = async () => {
        const peers = Array.from({ length: count }, () => site.start())
        await site.serves('after the start')
        await world.pause(6_000)
        const fair = site.kv.conditions
        site.kv.conditions = { ...fair, ...conditions }
        world.time.after(10_000, () => (site.kv.conditions = fair))
        const orders = []
        for (let n = 0; n < 60; n++, await world.pause(250)) orders.push(...peers.map(order))
        return (await Promise.all(orders)).filter((isDone) => !isDone).length
      }
      let isOver = false
      const failed = failedOrders().finally(() => (isOver = true))
      await world.time.run(() => isOver)
      t.is(await failed, 0, `${count} peers, ${JSON.stringify(conditions)}`)
    }
})

test('a branch that has failed in a long outage leaves no lock after the end of its transaction', async (t) => {
  for (const conditions of firstOrAll(Object.values(OUTAGES))) {
    const steady = new Steady(1, FRAGMENTS)
    const ask = async (message: Message) => {
      let answer: Message | null | undefined
      void steady.ask(message).then((given) => (answer = given))
      while (answer === undefined) await steady.advance(100)
      return answer!
    }
    const begin = async () => (await ask({ type: GlobalBegin.code, timeout: 600_000, transactionName: 'a' })).xid
    const rows = { branchType: 0, resourceId: 'tcc', lockKey: 'a:1;b:1;c:1', applicationData: '' }
    const lock = async (xid: string) => (await ask({ type: BranchRegister.code, xid, ...rows })).resultCode
    await steady.settled()
    const xid = await begin()
    const fair = steady.kv.conditions
    steady.kv.conditions = { ...fair, ...conditions }
    t.is(await lock(xid), 0)
    // This one still waits when its transaction is rolled back.
    void steady.ask({ type: BranchRegister.code, xid, ...rows })
    steady.kv.conditions = fair
    t.is((await ask({ type: GlobalRollback.code, xid, extraData: '' })).resultCode, 1)
    await steady.advance(5_000)
    t.is(await lock(await begin()), 1)
  }
})

test('without a quorum every request but a decision gets a clear error at most 100 ms after its parking limit, and with a quorum all fragments serve again', async (t) => {
  const all: number[] = []
  for (let seed = 1; seed <= SEEDS; seed++) {
    const steady = new Steady(seed, FRAGMENTS)
    const { failures, kv, open, time } = steady
    await steady.settled()
    steady.load(PACE_MS)
    await steady.advance(400)
    t.deepEqual(failures, [])
    const fair = kv.conditions
    kv.conditions = { ...fair, silent: true }
    // Long enough for the first begins to be tried at every other fragment.
    for (const until = time.now + 2 * OUTAGE_WAIT_MS + 4_000; time.now < until; await steady.advance(100))
      t.true(
        Math.max(...[...open].map(([{ type }, since]) => (isDecision(type) ? 0 : time.now - since))) <=
          OUTAGE_WAIT_MS + 200
      )
    const longest = failures.filter(({ type }) => !isDecision(type)).reduce((most, { ms }) => Math.max(most, ms), 0)
    // Requests that arrive now need not wait for what the others have waited for in vain.
    failures.length = 0
    await steady.advance(1_000)
    const slow = failures.filter(({ ms }) => ms > QUICK_MS).length
    t.is(slow, 0, 'requests wait in the middle of an outage, although others have waited in vain')
    t.true(failures.length > 600 / PACE_MS)
    all.push(longest)
    t.true(longest > OUTAGE_WAIT_MS / 2 && longest <= OUTAGE_WAIT_MS + 100, `${longest} ms`)
    for (const { text } of failures) t.regex(text, CLEAR)
    kv.conditions = fair
    await steady.advance(2_000)
    failures.length = 0
    const back = time.now
    await steady.advance(1_000)
    t.deepEqual(failures, [])
    t.true(steady.figures(back, () => true).commits > 600 / PACE_MS)
  }
  t.log(all.map((ms) => ms.toFixed(0)).join(', '))
})

test('gateways learn of an outage of the store without any traffic, and a hiccup changes nothing', async (t) => {
  for (let seed = 1; seed <= SEEDS; seed++) {
    const steady = new Steady(seed, FRAGMENTS)
    const { cluster, kv, time } = steady
    await steady.settled()
    // New leaders tidy up in the store, and would notice at once that it does not answer.
    await steady.advance(5_000)
    const leaders = steady.leaders.join()
    const troubled = () => cluster.gateways.filter(({ process }) => process!.links.troubles().length > 0).length
    const fair = kv.conditions
    const silence = async (ms: number, then: () => void) => {
      kv.conditions = { ...fair, silent: true }
      for (const until = time.now + ms; time.now < until; then()) await steady.advance(50)
      kv.conditions = fair
    }
    await silence(1_500, () => t.is(troubled(), 0, 'a hiccup of the store is reported as an outage'))
    await steady.advance(3_000)
    t.is(steady.leaders.join(), leaders, 'a hiccup of the store has moved leads')
    const start = time.now
    let noticed = 0
    await silence(10_000, () => {
      if (troubled() === cluster.gateways.length) noticed ||= time.now - start
    })
    t.true(noticed > 0 && noticed <= 3_500, `the gateways notice after ${noticed} ms`)
    const back = time.now
    await steady.until(() => troubled() === 0)
    t.true(time.now - back <= 1_000, `the gateways are healthy again ${time.now - back} ms after the store`)
  }
})
