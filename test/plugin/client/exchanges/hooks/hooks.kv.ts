// Generated routes keep their three rules, whatever hooks and plugins do. SEED and EXCHANGES choose others.
//
// Each route has up to four hooks, error handlers, not-found handlers or wrappers of `reply.send`, which change the
// status, remove the body, throw, answer, commit or try again. Among them are the real plugins etag, caching,
// circuit-breaker and compress. The same route runs without the plugin, with a caller that hangs up, and with the client
// of the last release. Where that release has kept the rules, its status and its outcome must stay.
import test from 'ava'
import { NeedsOperator } from '../../../../../plugin/client/index.ts'
import { addClient } from '../../../../../plugin/client/routes/plugin.ts'
import { startApp } from '../../../../support/app.ts'
import { runs } from '../../../../support/runs.ts'
import { RELEASE_PATIENCE_MS, releasedClient } from '../../released.ts'
import { generate } from './case.ts'
import { brokenByHangUp, brokenRules, wasRight } from './rules.ts'
import { type Seen, startShop } from './shop.ts'

const FIRST = Number(process.env.SEED ?? 0)
const END = FIRST + Number(process.env.EXCHANGES ?? runs(200, 4_000))
const BATCH = 400

const endOf = ({ status, fate }: Seen) => `${status} ${fate}`

for (let first = FIRST; first < END; first += BATCH) {
  test.serial(`routes with hooks from seed ${first}`, async (t) => {
    const server = `127.0.0.1:${(await startApp(t)).port}`
    const cases = Array.from({ length: Math.min(BATCH, END - first) }, (_, i) => generate(first + i))
    const [earlier, without] = [await startShop(t, server, cases), await startShop(t, server, cases)]
    const current = await startShop(t, server, cases, { addClient, NeedsOperator })
    const left = await startShop(t, server, cases, { addClient, NeedsOperator })
    const released = await startShop(t, server, cases, await releasedClient())
    const ends: string[] = []
    const failed: number[] = []
    for (const one of cases) {
      const etag = one.isConditional ? (await earlier(one)).headers.etag : undefined
      const plain = await without(one, etag)
      const seen = await current(one, etag)
      const faults = [
        ...brokenRules(one, plain, seen),
        ...brokenByHangUp(one, plain, await left(one, etag, { hangsUp: true }))
      ]
      ends.push(`${one.joins ? 'joined and ' : ''}${seen.fate} with ${String(seen.status)[0]}xx`)
      const old = await released(one, etag, { patience: RELEASE_PATIENCE_MS })
      if (!wasRight(one, plain, old)) ends.push('wrong in the release')
      else if (endOf(old) !== endOf(seen)) faults.push(`the release gave ${endOf(old)}`)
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
