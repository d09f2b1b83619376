// Services whose commits fail for a long time: the room that they may take, and what their retries may cost.
import { FAILING_RETRIES_PER_SECOND } from '../../tc-core/base/limits.ts'
import { memory } from '../../tc-core/telemetry/memory.ts'
import { BranchStatus } from '../../tc-core/wire/messages/codes.ts'
import { GlobalRollback } from '../../tc-core/wire/messages/index.ts'
import type { Application } from './application.ts'
import { Site } from './site.ts'
import type { Trouble } from './troubles.ts'

const FAILED = BranchStatus.PhaseTwo_CommitFailed_Retryable
/** A smaller `maxTransactions` than the default, which would take minutes to fill. */
const ROOM = 8_000
/** The transactions that were admitted before the last failure was known. */
const UNDER_WAY = 500

function breakDown(service: Application, rate: number): void {
  Object.assign(service, { rate, serve: (answer: (failure: number) => void) => answer(FAILED) })
}

/** Services with two resources break down one by one, and get more orders than the coordinator has room for. */
export const brokenServices =
  (count: number): Trouble =>
  (setup, verdict) =>
    Site.run({ ...setup, maxTransactions: ROOM }, async (site) => {
      const services = Array.from({ length: count }, (_, n) => site.addApplication(`broken${n}`, 2))
      await site.pass(1)
      for (const service of services) {
        breakDown(service, 2_000)
        await site.pass((1.5 * ROOM * site.status.fragments.length) / service.rate)
        service.rate = 100
      }
      const room = ROOM * site.status.fragments.length
      const owed = services.reduce((sum, { mostOwed }) => sum + mostOwed, 0)
      verdict.none("a service's trouble stays with its callers", [...site.bystander.errors])
      verdict.atMost('the backlog is bounded', owed, room * (1 - 0.5 ** count) + UNDER_WAY)
      verdict.atLeast('a service may use its room', services[0]!.mostOwed, room / 2)
    })

/** The memory is full long before `maxTransactions` is reached. */
export const smallHeap =
  (how: 'fails' | 'hangs', dataBytes: number, rate: number, seconds: number): Trouble =>
  (setup, verdict) =>
    Site.run({ ...setup, heapMiB: 256 }, async (site) => {
      const { shop, bystander } = site
      Object.assign(shop, { mode: 'TCC', applicationData: 'x'.repeat(dataBytes) })
      breakDown(shop, rate)
      if (how === 'hangs') Object.assign(shop, { mode: 'AT', serve: () => {} })
      const before = memory.saturation
      await site.pass(seconds)
      const taken = (memory.saturation - before) / (1 - before)
      verdict.none("a service's trouble stays with its callers", [...bystander.errors])
      verdict.atMost('the backlog is bounded', taken, 0.6)
      verdict.atLeast('a service may use its room', taken, 0.45)
      verdict.notes.push(`${shop.owed} branches are owed`)
    })

/** With `isAway`, the service is not connected while the bystander is measured. Otherwise its calls fail. */
export const manyRetries =
  (backlog: number, { isAway = false, dataBytes = 0 } = {}): Trouble =>
  (setup, verdict) =>
    Site.run({ ...setup, withoutAutomation: true }, async (site) => {
      const { shop, bystander } = site
      const fullRate = async () => {
        bystander.setCallers(256)
        await site.pass(0.5)
        const rate = await site.rate(1.5, bystander)
        bystander.setCallers(0)
        return rate
      }
      const usual = await fullRate()
      const weight = 1 + Math.floor(dataBytes / 4_096)
      Object.assign(shop, { mode: 'TCC', applicationData: 'x'.repeat(dataBytes) })
      breakDown(shop, 5_000 / weight)
      await site.pass(backlog / shop.rate)
      shop.rate = 0
      // The first retries of the newest transactions need no turn.
      await site.pass(3)
      const { fragments } = site.status
      const leads = [...Map.groupBy(fragments, ({ leader }) => leader).values()].map(({ length }) => length)
      const perNode = FAILING_RETRIES_PER_SECOND / weight
      const budget = perNode * leads.length
      const calls: string[] = []
      shop.serve = (answer, xid) => {
        calls.push(xid)
        answer(FAILED)
      }
      // The fullest fragment needs longest for a round.
      const seconds = 2 + ((Math.max(...site.transactions) + 200) * Math.max(...leads)) / perNode
      await site.pass(seconds)
      verdict.atMost('failing retries stay within their budget', calls.length / seconds, 1.05 * budget)
      verdict.atLeast('each failing branch has its turn', new Set(calls).size, shop.owed)
      if (isAway) shop.stopService()
      verdict.atLeast('failing retries are hardly felt', (await fullRate()) / usual, 0.9)
      shop.serve = (answer) => answer()
      if (isAway) shop.startService()
      let passed = 0
      for (; passed < 60 && shop.owed > 0; passed += 0.5) await site.pass(0.5)
      verdict.atLeast('a repaired service catches up at full speed', backlog / passed, 3 * budget)
      verdict.none("a service's trouble stays with its callers", [...bystander.errors])
    })

/** The commits of a service keep failing at one resource, and its other resource is away for a few seconds. */
export const backlogBeside: Trouble = (setup, verdict) =>
  Site.run({ ...setup, withoutAutomation: true }, async (site) => {
    const service = site.addApplication('mixed', 2)
    await site.pass(1)
    service.mode = 'TCC'
    breakDown(service, 5_000)
    await site.pass(4)
    service.rate = 0
    await site.pass(3)
    // The first row belongs to the second resource.
    service.mode = 'AT'
    const beginning = service.begin()
    await site.pass(0.5)
    const own = await beginning
    const database = { isBack: false, isRolledBack: false }
    service.serve = (answer, xid) => {
      if (xid !== own) return answer(FAILED)
      database.isRolledBack = database.isBack
      answer(database.isBack ? undefined : BranchStatus.PhaseTwo_RollbackFailed_Retryable)
    }
    void service.end(own!, GlobalRollback.code)
    await site.pass(4)
    database.isBack = true
    let passed = 0
    for (; passed < 30 && !database.isRolledBack; passed += 0.5) await site.pass(0.5)
    verdict.atMost("a resource's backlog does not delay the retries of another", passed, 2)
  })
