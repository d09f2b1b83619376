// Workers and the primary are killed under load: the others go on at once, and nothing is lost or decided twice.
import test from 'ava'
import type { SeataClient } from '../../client/client.ts'
import { Judge } from '../../e2e/judge.ts'
import { Load } from '../../e2e/load.ts'
import { temporaryDirectory } from '../../support/directory.ts'
import { eventually } from '../../support/eventually.ts'
import { longTest } from '../../support/long-test.ts'
import { connect } from '../../support/processes.ts'
import { runs } from '../../support/runs.ts'
import { connectToAll, ended, lives, WorkersProcess } from './servers.ts'

const WORKERS = 3
const TRANSACTIONS = 200

/** Begins and commits one transaction after the other until its connection ends, or `isOver` says so. Returns the longest time of a request (ms). */
async function probe(tm: SeataClient, isOver: () => boolean): Promise<{ longest: number; survived: boolean }> {
  let longest = 0
  const measured = async <T>(request: Promise<T>): Promise<T> => {
    const since = performance.now()
    const answer = await request
    longest = Math.max(longest, performance.now() - since)
    return answer
  }
  try {
    while (!isOver()) {
      const { xid } = await measured(tm.begin())
      await measured(tm.commit(xid))
    }
    return { longest, survived: true }
  } catch {
    return { longest, survived: false }
  }
}

test('a worker that is killed is replaced, the others take over, and nothing is lost', async (t) => {
  const server = new WorkersProcess(t, WORKERS, `sqlite:${temporaryDirectory(t)}`)
  const at = await server.ready()
  const judge = new Judge()
  const load = new Load(at.port, judge, 11)
  t.teardown(() => load.kill())
  const running = load.run(16)
  for (let kill = 0; kill < runs(1, 2) * WORKERS; kill++) {
    const more = (when: string) => load.more(TRANSACTIONS, when)
    await more('before')
    const probes = await connectToAll(t, at, WORKERS)
    let isOver = false
    const results = Promise.all(probes.map(({ client }) => probe(client, () => isOver)))
    const number = 1 + (kill % WORKERS)
    const pid = server.pids.get(number)!
    process.kill(pid, 'SIGKILL')
    await more('after')
    isOver = true
    const survivors = (await results).filter((_, i) => probes[i]!.worker !== number)
    t.true(
      survivors.every(({ survived }) => survived),
      'connections to other workers went on'
    )
    t.log(`longest request: ${Math.round(Math.max(...survivors.map(({ longest }) => longest)))} ms`)
    for (const { client } of probes) client.close()
    await eventually(() => server.pids.get(number) !== pid, `a new worker ${number}`)
    await eventually(async () => (await server.nodes()).every(({ trouble }) => trouble === null), 'all workers again')
  }
  load.stop()
  await running
  await load.connect()
  const isEmpty = async () => {
    const { transactions, locks } = await server.counts()
    return transactions === 0 && locks === 0
  }
  await eventually(isEmpty, 'the end of every transaction and the last lock')
  t.deepEqual(judge.verdict(), [])
  t.log(`${judge.transactions.size} transactions, ${judge.conflicts} conflicts, ${load.lost} answers lost to the kills`)
  await load.close()
})

longTest('when the primary is killed, the workers end too, and the next start has everything', async (t) => {
  const kv = `sqlite:${temporaryDirectory(t)}`
  const server = new WorkersProcess(t, WORKERS, kv)
  const tm = await connect(t, await server.ready())
  await tm.registerTM()
  const { xid } = await tm.begin('goes on', 600_000)
  const pids = [...server.pids.values()]
  t.true(pids.length === WORKERS && pids.every(lives))
  const since = performance.now()
  await server.kill('SIGKILL')
  await ended(pids)
  t.log(`the workers ended after ${Math.round(performance.now() - since)} ms`)
  const next = await connect(t, await new WorkersProcess(t, WORKERS, kv).ready())
  await next.registerTM()
  t.is((await next.status(xid)).globalStatus, 1)
  t.is((await next.commit(xid)).resultCode, 1)
})
