// In each incident, status, the console, health, alerts, the rules of Prometheus and the dashboards tell the truth.
import test from 'ava'
import { temporaryDirectory } from '../support/directory.ts'
import { longTest } from '../support/long-test.ts'
import type { Incident } from './incident.ts'
import { loadProduct } from './load.ts'
import type { Deployment } from './site.ts'

await loadProduct()
const { violationsIn } = await import('./judge.ts')
const { RULES, violationsInPrometheus } = await import('./promtool.ts')
const { record } = await import('./record.ts')
const { DEPLOYMENTS } = await import('./site.ts')
const { INCIDENTS } = await import('./table.ts')
const { removeFiles } = await import('./procedures.ts')

test.after.always(removeFiles)

/** Our own deployments share most of their code, so they take turns. A single process costs least, and has most turns. */
function isSpared({ on = DEPLOYMENTS, keepsLeaders, first }: Incident, turn: number, deployment: Deployment): boolean {
  const several = on.filter((one) => one === 'peers' || one === 'cluster')
  if (deployment === 'java' || several.length === 0) return false
  const isSingle = on.includes('single') && !(keepsLeaders && first) && turn % 7 !== 0
  return deployment !== (isSingle ? 'single' : several[turn % several.length])
}

for (const [i, incident] of INCIDENTS.entries())
  for (const deployment of incident.on ?? DEPLOYMENTS) {
    const declare = incident.isLong || isSpared(incident, i, deployment) ? longTest : test.serial
    declare(`${deployment}: ${incident.title}`, async (t) => {
      const recording = await record(incident, deployment)
      t.deepEqual([...violationsIn(recording), ...violationsInPrometheus(recording, temporaryDirectory(t))], [])
    })
  }

test('each rule fires in some incident', (t) => {
  const fired = new Set(INCIDENTS.flatMap(({ rules = [], isLong }) => (isLong ? [] : rules)))
  const others = RULES.match(/(?<=alert: )\w+/g)!.filter((rule) => !fired.has(rule))
  t.deepEqual(others, [])
})
