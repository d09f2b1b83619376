// Generated routes keep their three rules, whatever hooks and plugins do. SEED and EXCHANGES choose others.
//
// Each route has up to four hooks, error handlers, not-found handlers or wrappers of `reply.send`, which change the
// status, remove the body, throw, answer or commit. Among them are the real plugins etag, caching, circuit-breaker and
// compress. The same route runs without the plugin, and with released clients. Where a release has kept the rules,
// its status and its outcome must stay. A route that has only joined must answer exactly as in the last release.
import test from 'ava'
import { NeedsOperator } from '../../../../../plugin/client/index.ts'
import { addClient } from '../../../../../plugin/client/routes/plugin.ts'
import { startApp } from '../../../../support/app.ts'
import { runs } from '../../../../support/runs.ts'
import { RELEASE_PATIENCE_MS, releasedClient, VERSIONS } from '../../released.ts'
import { generate } from './case.ts'
import { brokenRules, losesConditional, wasRight } from './rules.ts'
import { type Seen, startShop } from './shop.ts'

const FIRST = Number(process.env.SEED ?? 0)
const END = FIRST + Number(process.env.EXCHANGES ?? runs(200, 4_000))
const BATCH = 400
/** The last release, and with LONG_TESTS=1 also the one before it. */
const COMPARED = VERSIONS.slice(0, 2)

const endOf = ({ status, fate }: Seen) => `${status} ${fate}`
const reportOf = (seen: Seen) =>
  `${endOf(seen)} ${seen.headers['seata-rollback-only']} ${seen.body.replace(/:\d+/g, '')}`

for (let first = FIRST; first < END; first += BATCH) {
  test.serial(`routes with hooks from seed ${first}`, async (t) => {
    const server = `127.0.0.1:${(await startApp(t)).port}`
    const cases = Array.from({ length: Math.min(BATCH, END - first) }, (_, i) => generate(first + i))
    const [earlier, without] = [await startShop(t, server, cases), await startShop(t, server, cases)]
    const current = await startShop(t, server, cases, { addClient, NeedsOperator })
    const releases = []
    for (const version of COMPARED)
      releases.push({ version, call: await startShop(t, server, cases, await releasedClient(version)) })
    const ends: string[] = []
    const failed: number[] = []
    for (const one of cases) {
      const etag = one.isConditional ? (await earlier(one)).headers.etag : undefined
      const plain = await without(one, etag)
      const seen = await current(one, etag)
      const faults = one.joins ? [] : [...brokenRules(one, plain, seen)]
      ends.push(one.joins ? 'joined' : `${seen.fate} with ${String(seen.status)[0]}xx`)
      for (const { version, call } of one.joins ? releases.slice(0, 1) : releases) {
        const old = await call(one, etag, RELEASE_PATIENCE_MS)
        const mustStay = one.joins ? old.status > 0 : wasRight(one, plain, old)
        const describe = one.joins ? reportOf : endOf
        if (!mustStay) ends.push(`wrong in ${version}`)
        else if (describe(old) !== describe(seen) && !losesConditional(one))
          faults.push(`${version} gave ${reportOf(old)}`)
      }
      if (faults.length === 0) continue
      failed.push(one.seed)
      console.error(
        JSON.stringify({ faults, one, plain, seen }, (key, value) => (key === 'headers' ? undefined : value))
      )
    }
    t.log(Array.from(Map.groupBy(ends.sort(), String), ([end, { length }]) => `${length} ${end}`).join(', '))
    t.deepEqual(failed, [])
  })
}
