// The warning of a queue whose jobs all end before the answers.
import { createRequire } from 'node:module'
import test from 'ava'
import type { Transaction } from '../../../../plugin/client/index.ts'
import { MAX_WATCHES, MixedJobs, PROMISES_PER_WATCH } from '../../../../plugin/client/transactions/mixed-jobs.ts'
import { createService, sharedCoordinator, TRANSACTIONAL } from '../routes/service.ts'

/** Fastify depends on it. */
const fastq = createRequire(import.meta.url)('fastq')
const server = sharedCoordinator()
const REQUESTS = 6

/** Resolves with the order of arrival, when all requests have arrived. */
function barrier(): () => Promise<number> {
  const { promise, resolve } = Promise.withResolvers<void>()
  let arrived = 0
  return () => {
    const index = arrived++
    if (arrived === REQUESTS) resolve()
    return promise.then(() => index)
  }
}

test('a shared queue is warned of, but no right setup in which some requests write twice and others never', async (t) => {
  const { app, work, logged } = await createService(t, server())
  const queue = fastq.promise((job: () => unknown) => job(), 1)
  const batch = async (index: number) => index % 2 === 0 && work().then(work)
  let held: Promise<unknown> = Promise.resolve()
  const routes: Record<string, (index: number, transaction: Transaction) => unknown> = {
    shared: () => queue.push(work),
    wrapped: (index, transaction) => queue.push(() => transaction.run(() => batch(index))),
    batch,
    async mutex(index) {
      if (index > 0) await new Promise<void>((resolve) => waiting.push(resolve))
      await batch(index)
      waiting.shift()?.()
    },
    // The only waiter has nothing to do.
    async quietMutex(index) {
      if (index === 0) await batch(0).then(() => waiting.shift()!())
      if (index === 1) await new Promise<void>((resolve) => waiting.push(resolve))
    },
    chain: (index) => (held = held.then(() => batch(index)))
  }
  const waiting: (() => void)[] = []
  let [begin, end] = [barrier(), barrier()]
  for (const [name, handle] of Object.entries(routes))
    app.get(`/${name}`, TRANSACTIONAL, async ({ transaction }) => {
      await handle(await begin(), transaction)
      await end()
    })
  for (const name of Object.keys(routes))
    for (let round = 0; round < 4; round++) {
      ;[begin, end] = [barrier(), barrier()]
      await Promise.all(Array.from({ length: REQUESTS }, () => app.inject(`/${name}`)))
    }
  t.deepEqual(
    logged.map(({ msg }) => /GET (\S+) seems.*queue.*transaction\.run/.exec(msg)?.[1]),
    ['/shared']
  )
})

test('promises are watched only after a suspicion, and only for a while', (t) => {
  const jobs = new MixedJobs(
    () => undefined,
    () => t.fail()
  )
  const idle = { xid: '', route: 'r', begunAt: 0, writes: 0, wroteAgainAt: 0, steps: 0, isBusy: false, isEnded: false }
  const writer = { ...idle }
  for (let round = 0; round <= MAX_WATCHES + 1; round++) {
    jobs.noteWrite(writer)
    jobs.noteSuccess(idle)
    t.is(jobs.isWatching, round > 0 && round <= MAX_WATCHES)
    for (let count = 0; count < PROMISES_PER_WATCH; count++) void new Promise(() => {})
    t.false(jobs.isWatching)
  }
})
