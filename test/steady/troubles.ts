// Plants one trouble in a site, and demands that it stays as small as it is.
import { DEFAULT_SNAPSHOTS } from '../../tc-core/base/defaults.ts'
import { ALERTED_BACKLOG, DEFAULT_LIMITS, MAX_CALLS_IN_LINE } from '../../tc-core/base/limits.ts'
import { BranchStatus } from '../../tc-core/wire/messages/codes.ts'
import { GlobalCommit } from '../../tc-core/wire/messages/index.ts'
import { type Cores, OWN_CORE } from '../bench/scale/cores.ts'
import { type Setup, Site } from './site.ts'
import type { Verdict } from './verdict.ts'

export type Trouble = (setup: Setup, verdict: Verdict) => Promise<void>

const CALLERS = 128

async function usualRate(site: Site, callers: number): Promise<number> {
  site.shop.setCallers(callers)
  await site.pass(2)
  return site.rate(4)
}

/** To be called when the trouble and its backlog have ended. */
async function comesBack(site: Site, verdict: Verdict, usual: number): Promise<void> {
  let rate = 0
  for (let seconds = 0; seconds < 30 && rate < 0.9 * usual; seconds += 3) rate = await site.rate(3)
  verdict.atLeast('the cluster comes back', rate / usual, 0.9)
}

/** @param plant resolves when the service is to be well again */
function ofService(plant: (site: Site) => Promise<void>, mostOwed: number): Trouble {
  return (setup, verdict) =>
    Site.run(setup, async (site) => {
      const { shop, bystander } = site
      const usual = await usualRate(site, 4)
      shop.setCallers(0)
      await site.pass(1)
      const [served, since, terms] = [bystander.committed, site.world.time.now, site.terms]
      await plant(site)
      const begun = (bystander.rate * (site.world.time.now - since)) / 1000
      verdict.atMost('the other application does not wait', begun - (bystander.committed - served), bystander.rate)
      shop.rate = 0
      shop.serve = (answer) => answer()
      for (let seconds = 0; seconds < 120 && shop.owed > 0; seconds++) await site.pass(1)
      verdict.none("a service's trouble stays with its callers", [...bystander.errors])
      verdict.atMost('the backlog is bounded', shop.mostOwed, mostOwed)
      verdict.atMost('the backlog ends', shop.owed, 0)
      verdict.sameLeads(terms, site.terms)
      shop.setCallers(4)
      await comesBack(site, verdict, usual)
    })
}

/** One fragment has the table. Its queue is measured without the calls in flight, and without open transactions. */
const BOUND = MAX_CALLS_IN_LINE + 2_000
const BACKLOG = 22_000

export const slowService = ofService(async (site) => {
  site.shop.slowDown(250)
  site.shop.rate = 2_000
  await site.pass(12)
}, BOUND)

/** Leaves more than 10,000 branches whose commits fail for ever. Of the later ones, each `nth` fails too. */
async function leaveFailures(site: Site, nth: number): Promise<void> {
  const { shop } = site
  const fails = new Map<string, boolean>()
  let isFaulty = true
  shop.delay(500, (xid) => {
    if (!fails.has(xid)) fails.set(xid, isFaulty || fails.size % nth === 0)
    return fails.get(xid) ? BranchStatus.PhaseTwo_CommitFailed_Retryable : undefined
  })
  shop.rate = 1_000
  await site.pass(14)
  isFaulty = false
  shop.rate = 200
}

export const repairedService =
  (mode: 'AT' | 'TCC'): Trouble =>
  (setup, verdict) =>
    Site.run(setup, async (site) => {
      const { shop } = site
      shop.mode = mode
      await leaveFailures(site, Number.POSITIVE_INFINITY)
      await site.pass(15)
      shop.errors.clear()
      verdict.atLeast('a repaired service is served again', (await site.rate(12)) / shop.rate, 0.95)
      verdict.none('nobody fails', [...shop.errors])
      verdict.atLeast('the old failures are still there', shop.owed, ALERTED_BACKLOG)
    })

/** The calls for a whole queue of old orders are never answered. */
export const oldCallsHang: Trouble = (setup, verdict) =>
  Site.run(setup, async (site) => {
    const { shop } = site
    const old = new Set<string | null>()
    shop.mode = 'TCC'
    shop.serve = (answer, xid) => void (old.has(xid) || answer())
    for (let n = 1; n <= 5_000; n++) {
      void shop.begin().then((xid) => void (xid && old.add(xid) && shop.end(xid, GlobalCommit.code)))
      if (n % 100 === 0) await site.pass(0.1)
    }
    shop.rate = 50
    await site.pass(55)
    const before = shop.owed
    verdict.atLeast('a repaired service is served again', (await site.rate(5)) / shop.rate, 0.95)
    verdict.atLeast('the old failures are still there', before, 4_000)
    verdict.none("a service's trouble stays with its callers", [...site.bystander.errors])
  })

/** One payment provider in 20 is still down. */
export const partlyRepairedService: Trouble = (setup, verdict) =>
  Site.run(setup, async (site) => {
    const { shop } = site
    shop.mode = 'TCC'
    await leaveFailures(site, 20)
    await site.pass(5)
    verdict.atLeast('good orders are served beside old failures', (await site.rate(10)) / shop.rate, 0.94)
    verdict.atLeast('the old failures are still there', shop.owed, ALERTED_BACKLOG)
  })

/** The service could run far more calls at once than the first window allows. */
export const longCalls: Trouble = (setup, verdict) =>
  Site.run(setup, async (site) => {
    Object.assign(site.shop, { mode: 'TCC', rate: 500 }).delay(2_000)
    await site.pass(40)
    verdict.none('nobody fails', [...site.shop.errors])
  })

/** Their commits must not fill `maxWaiting`, which would also stop the shop's transactions that do not need the service. */
export const waitingCallers = ofService(async (site) => {
  site.shop.slowDown(100)
  Object.assign(site.shop, { mode: 'TCC', rate: 400 })
  await site.pass(40)
  site.shop.mode = 'AT'
}, DEFAULT_LIMITS.maxWaiting)

export const hangingService = (mode: 'AT' | 'TCC'): Trouble =>
  ofService(async (site) => {
    const calls: (() => void)[] = []
    Object.assign(site.shop, { mode, rate: 1_000, serve: (answer: () => void) => calls.push(answer) })
    await site.pass(20)
    site.shop.mode = 'AT'
    for (const answer of calls) answer()
  }, BOUND)

/**
 * @param isAway while the transactions end, so that they are retried, and leave the queue to new ones. Otherwise their
 * callers wait for it
 */
export const backlog = (decision: number, isAway: boolean): Trouble =>
  ofService(
    async (site) => {
      const { shop } = site
      const xids: (string | null)[] = []
      for (let n = 1; n <= BACKLOG; n++) {
        void shop.begin().then((xid) => xids.push(xid))
        if (n % 2_000 === 0) await site.pass(0.2)
      }
      shop.slowDown(250)
      if (isAway) shop.stopService()
      for (const xid of xids) void shop.end(xid!, decision)
      await site.pass(1.5)
      if (isAway) shop.startService()
      await site.pass(1)
      // Without a limit, either rate would exceed the bound.
      shop.rate = isAway ? 2_000 : 500
      await site.pass(10)
    },
    BACKLOG + (isAway ? BOUND : 0)
  )

/**
 * Runs with and without the automation.
 * @param plant returns how to end the trouble
 * @param least share of the rate without the automation
 */
function underAutomation(plant: (site: Site) => () => void, least = 0.9, callers = CALLERS): Trouble {
  return async (setup, verdict) => {
    const plain = await Site.run({ ...setup, withoutAutomation: true }, async (site) => {
      plant(site)
      site.shop.setCallers(callers)
      await site.pass(15)
      return site.rate(15)
    })
    await Site.run(setup, async (site) => {
      const usual = await usualRate(site, callers)
      const { length } = site.status.fragments
      const end = plant(site)
      await site.pass(75)
      verdict.atLeast('automation does no harm', (await site.rate(15)) / plain, least)
      // Each peer may get one.
      verdict.atMost('fragments do not grow in vain', site.status.fragments.length, Math.max(length, site.nodes.length))
      verdict.none('nobody fails', [...site.shop.errors, ...site.bystander.errors])
      end()
      await comesBack(site, verdict, usual)
      verdict.notes.push(...site.nodes[0]!.events.map(({ text }) => text))
    })
  }
}

/** @param coresFor returns what gives each node its cores */
export const starvedNodes = (coresFor: () => () => Cores): Trouble =>
  underAutomation(({ machines }) => {
    const cores = coresFor()
    for (const machine of machines) machine.cores = cores()
    return () => {
      for (const machine of machines) machine.cores = OWN_CORE
    }
  })

export const slowPath = underAutomation(({ shop, store, machines }) => {
  // These transactions begin in all fragments, and so keep all leaders busy.
  shop.tables = 64
  store.slowPaths.set(machines.at(-1)!, 200)
  return () => {
    shop.tables = 1
    store.slowPaths.clear()
  }
})

/** The opposite of starved nodes: there are idle cores, and the automation must use them. */
export const saturation = (mode: 'AT' | 'TCC', gain: number): Trouble =>
  underAutomation(
    ({ shop }) => {
      shop.mode = mode
      return () => {}
    },
    gain,
    6 * CALLERS
  )

export const burst =
  (cores?: () => Cores, mode: 'AT' | 'TCC' = 'AT', duration = 20): Trouble =>
  (setup, verdict) =>
    Site.run(setup, async (site) => {
      const { shop, bystander, terms } = site
      shop.mode = mode
      const shared = cores?.() ?? OWN_CORE
      for (const machine of site.machines) machine.cores = shared
      const capacity = await usualRate(site, 2 * CALLERS)
      shop.setCallers(0)
      shop.rate = 5 * capacity
      verdict.atLeast('overload does not lower the useful work', (await site.rate(duration)) / capacity, 0.8)
      shop.rate = 0
      for (let seconds = 0; seconds < 30 && shop.owed > 0; seconds++) await site.pass(1)
      verdict.atMost('the backlog ends', shop.owed, 0)
      shop.setCallers(2 * CALLERS)
      await comesBack(site, verdict, capacity)
      verdict.sameLeads(terms, site.terms)
      verdict.none("an application's excess stays with it", [...bystander.errors])
      const others = [...shop.errors].filter(([text]) => !text.includes('too many requests are waiting'))
      verdict.none('only begins are refused', others)
    })

const recordsIn = ({ store }: Site): string[] => [...store.values.keys()].filter((key) => /\d\}:e:/.test(key))

/** The load runs for a minute before the snapshots are due, and keeps the store busy. */
export const dueSnapshots: Trouble = (setup, verdict) =>
  Site.run(setup, async (site) => {
    const { shop, bystander, world } = site
    bystander.rate = 0
    await world.runFor(DEFAULT_SNAPSHOTS.ms - 65_000 - world.time.now)
    shop.mode = 'TCC'
    shop.setCallers(4)
    const usual = await site.rate(60)
    const leads = site.terms.reduce((sum, term) => sum + term)
    let old = recordsIn(site)
    const rates: number[] = []
    while (old.length > leads && 2_000 * rates.length < DEFAULT_SNAPSHOTS.ms) {
      rates.push(await site.rate(2))
      old = old.filter((key) => site.store.values.has(key))
    }
    verdict.atLeast('housekeeping is hardly felt', Math.min(...rates) / usual, 0.85)
    verdict.atMost('the logs are deleted', old.length, leads)
    verdict.notes.push(`it took ${2 * rates.length} s`)
  })

/** The load writes more than the quota. */
export const smallQuota: Trouble = (setup, verdict) =>
  Site.run({ ...setup, quotaBytes: 2 ** 23 }, async (site) => {
    site.shop.mode = 'TCC'
    site.shop.setCallers(32)
    while (site.shop.committed < 40_000 && site.shop.errors.size === 0) await site.pass(2)
    verdict.none('nobody fails', [...site.shop.errors])
    verdict.atMost('the logs stay bounded', site.store.mostBytes / 2 ** 23, 0.4)
  })
