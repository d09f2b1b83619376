// In each incident, status, the console, health, alerts, the rules of Prometheus and the dashboards tell the truth.
import test from 'ava'
import { temporaryDirectory } from '../support/directory.ts'
import { longTest } from '../support/long-test.ts'
import { loadProduct } from './load.ts'
import type { Deployment } from './site.ts'
import type { Incident } from './table.ts'

await loadProduct()
const { violationsIn } = await import('./judge.ts')
const { RULES, violationsInPrometheus } = await import('./promtool.ts')
const { record } = await import('./record.ts')
const { DEPLOYMENTS } = await import('./site.ts')
const { INCIDENTS } = await import('./table.ts')

/** Peers and clusters cost most, and share their code. So they take turns, and skip some that a single process has too. */
function isSpared({ on = DEPLOYMENTS, keepsLeaders }: Incident, turn: number, deployment: Deployment): boolean {
  if (on.length === 1 || deployment === 'single' || deployment === 'java') return false
  const period = on.includes('single') && !keepsLeaders ? 4 : 2
  return deployment !== ['peers', 'cluster'][turn % period]
}

for (const [i, incident] of INCIDENTS.entries())
  for (const deployment of incident.on ?? DEPLOYMENTS) {
    const declare = incident.isLong || isSpared(incident, i, deployment) ? longTest : test.serial
    declare(`${deployment}: ${incident.title}`, async (t) => {
      const recording = await record(incident, deployment)
      t.deepEqual([...violationsIn(recording), ...violationsInPrometheus(recording, temporaryDirectory(t))], [])
    })
  }

test("each rule fires in some incident, except the one that reads a service's own metrics", (t) => {
  const fired = new Set(INCIDENTS.flatMap(({ rules = [], isLong }) => (isLong ? [] : rules)))
  const others = RULES.match(/(?<=alert: )\w+/g)!.filter((rule) => !fired.has(rule))
  t.deepEqual(others, ['SeataXaBranchOld'])
})
