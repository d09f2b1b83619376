// Generated exchanges pass a plain proxy and a transactional one. SEED and EXCHANGES choose others.
//
// This sends each random HTTP exchange through a plain `@fastify/http-proxy` and through a transactional gateway, to a
// service that books its work. It varies methods, statuses, bodies, HTTP versions, upgrades, dispatchers and the way of
// forwarding, and adds hang-ups, resets and timeouts. A success must be committed exactly once, and a 503 must leave
// nothing. Otherwise both answers must be equal, except for the differences in docs/guides/node/routes.md. After a
// broken connection, only the truth of the answer is judged. The service may work on GET, and before a 429 or 5xx,
// without saying so.
//
// If a case is refused, the judge also runs it with the client of the last release, which it takes from the git history.
// If that gets it right in every round, the test fails, unless memory.ts lists the change.
import { once } from 'node:events'
import { type AddressInfo, createServer } from 'node:net'
import test from 'ava'
import { startApp } from '../../../support/app.ts'
import type { TestContext } from '../../../support/context.ts'
import { runs } from '../../../support/runs.ts'
import { generate, SEEDS_PER_SETUP } from './exchange.ts'
import { startPlain, startTransactional } from './gateway.ts'
import { differenceOf, judge } from './judge.ts'
import { startLedger } from './ledger.ts'
import { createMemory } from './memory.ts'
import { run } from './run.ts'

const FIRST = Number(process.env.SEED ?? 0)
const END = FIRST + Number(process.env.EXCHANGES ?? runs(250, 5_000))
const BATCH = 250

/** Stands for a coordinator that is down, and keeps other programs from taking its port. */
async function startDeadServer(t: TestContext): Promise<string> {
  const server = createServer((socket) => socket.destroy())
  t.teardown(() => server.close())
  await once(server.listen(0, '127.0.0.1'), 'listening')
  return `127.0.0.1:${(server.address() as AddressInfo).port}`
}

for (let first = FIRST; first < END; first += BATCH) {
  test.serial(`exchanges from seed ${first}`, async (t) => {
    const coordinator = `127.0.0.1:${(await startApp(t)).port}`
    const dead = await startDeadServer(t)
    const ledger = await startLedger(t, coordinator)
    const all = Array.from({ length: Math.min(BATCH, END - first) }, (_, i) => generate(first + i))
    const ends: string[] = []
    const failed: number[] = []
    for (const exchanges of Map.groupBy(all, ({ seed }) => Math.floor(seed / SEEDS_PER_SETUP)).values()) {
      const { setup } = exchanges[0]!
      const teardowns: (() => unknown)[] = []
      const group: TestContext = { teardown: (then) => teardowns.unshift(then) }
      const stop = async () => {
        for (const then of teardowns.splice(0)) await then()
      }
      t.teardown(stop)
      const theirs = await startPlain(group, setup, ledger)
      const server = setup.hasCoordinator ? coordinator : dead
      const ours = await startTransactional(group, setup, ledger, server)
      const remember = createMemory(ledger, ours, (add) => startTransactional(group, setup, ledger, server, add))
      for (const exchange of exchanges) {
        const plain = await run(exchange, theirs, ledger)
        const seen = await run(exchange, ours, ledger)
        const faults = [...judge(exchange, plain, seen), ...(await remember(exchange, plain, seen))]
        ends.push(differenceOf(exchange, plain, seen) ?? seen.work[0] ?? 'without work')
        if (faults.length === 0) continue
        failed.push(exchange.seed)
        // Printed at once, because a later exchange may crash the process.
        console.error(JSON.stringify({ faults, exchange, plain, seen }))
      }
      await stop()
    }
    t.log(Array.from(Map.groupBy(ends, String), ([end, { length }]) => `${length} ${end}`).join(', '))
    t.deepEqual(failed, [])
  })
}
