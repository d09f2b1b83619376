// The opposite of the bound on a backlog, in cases that are drawn from seeds: if every order succeeds without that rule,
// and the queues stay within their limits, none fails with it.
import {
  DEFAULT_LIMITS,
  MAX_CALLS_IN_LINE,
  MAX_CALLS_PER_RESOURCE,
  maxCallersInLine
} from '../../tc-core/base/limits.ts'
import { Calls } from '../../tc-core/core/step/calls.ts'
import { BranchStatus } from '../../tc-core/wire/messages/codes.ts'
import { LimitedCore, OWN_CORE } from '../bench/scale/cores.ts'
import { random } from '../tc-core/core/random.ts'
import { Site } from './site.ts'
import type { Trouble } from './troubles.ts'

/** Each takes a strength from 0 to 1, and returns how to end it. */
const TROUBLES: Record<string, (site: Site, strength: number) => () => void> = {
  'a burst'({ shop }, strength) {
    const { rate } = shop
    shop.rate *= 1 + 3 * strength
    return () => (shop.rate = rate)
  },
  'a pause of the service'({ shop }) {
    const { serve } = shop
    const calls: Parameters<typeof serve>[] = []
    shop.serve = (...call) => void calls.push(call)
    return () => {
      shop.serve = serve
      for (const call of calls) serve(...call)
    }
  },
  'a busy service'({ shop }, strength) {
    const { serve } = shop
    shop.slowDown(shop.rate / (1 + 3 * strength))
    return () => (shop.serve = serve)
  },
  'failing commits'({ shop }) {
    const { serve } = shop
    shop.serve = (answer) => answer(BranchStatus.PhaseTwo_CommitFailed_Retryable)
    return () => (shop.serve = serve)
  },
  'a slow store'({ store, machines }, strength) {
    for (const machine of machines) store.slowPaths.set(machine, 2_000 * strength)
    return () => store.slowPaths.clear()
  },
  'a CPU limit'({ machines }, strength) {
    for (const machine of machines) machine.cores = new LimitedCore(0.1 - 0.09 * strength)
    return () => {
      for (const machine of machines) machine.cores = OWN_CORE
    }
  }
}

function draw(seed: number) {
  const { next, pick } = random(seed)
  const between = (least: number, most: number) => Math.round(least * (most / least) ** next())
  return {
    mode: pick(['AT', 'TCC', 'TCC'] as const),
    rate: between(100, 1_000),
    delayMs: between(50, 6_000),
    trouble: pick(Object.keys(TROUBLES)),
    strength: next(),
    seconds: { before: between(1, 5), during: between(3, 12), after: between(2, 8) }
  }
}

async function play(site: Site, { mode, rate, delayMs, trouble, strength, seconds }: ReturnType<typeof draw>) {
  const { shop, bystander } = site
  Object.assign(shop, { mode, rate })
  shop.delay(delayMs)
  await site.pass(seconds.before)
  const end = TROUBLES[trouble]!(site, strength)
  await site.pass(seconds.during)
  end()
  await site.pass(seconds.after)
  shop.rate = 0
  for (let passed = 0; passed < 120 && shop.owed > 0; passed++) await site.pass(1)
  // In TCC, a caller waits for each branch.
  const limit = MAX_CALLS_PER_RESOURCE + (mode === 'AT' ? MAX_CALLS_IN_LINE : maxCallersInLine(DEFAULT_LIMITS))
  return { errors: [...shop.errors, ...bystander.errors], mostOwed: shop.mostOwed, limit }
}

export const drawnCases =
  (firstSeed: number, count: number): Trouble =>
  async (setup, verdict) => {
    let judged = 0
    for (let seed = firstSeed; seed < firstSeed + count; seed++) {
      const run = () => Site.run(setup, (site) => play(site, draw(seed)))
      const { errors, mostOwed } = await run()
      verdict.notes.push(`seed ${seed}: ${JSON.stringify(draw(seed))}, up to ${mostOwed} branches owed`)
      if (errors.length > 0) {
        const { admit } = Calls.prototype
        Calls.prototype.admit = () => true
        const without = await run().finally(() => Object.assign(Calls.prototype, { admit }))
        if (without.errors.length > 0 || without.mostOwed >= without.limit) continue
      }
      verdict.none('the backlog rule refuses no order that would succeed', errors)
      if (errors.length > 0) return
      judged++
    }
    verdict.atLeast('enough cases can succeed', judged / count, 0.5)
  }
