// A coordinator is killed at generated moments. Afterwards, all that the API and the commands say of each transaction
// is compared with what its client has seen: it is true, or it is marked as unknown.
import type { Dashboard, TraceView } from '../../../plugin/admin/traces/views.ts'
import type { TransactionDetail, TransactionSummary } from '../../../tc-core/operator/operator.ts'
import { BranchType } from '../../../tc-core/wire/messages/codes.ts'
import { runCommand } from '../../support/command.ts'
import { temporaryDirectory } from '../../support/directory.ts'
import { eventually, realSleep } from '../../support/eventually.ts'
import { longUnless } from '../../support/long-test.ts'
import { freePort } from '../../support/ports.ts'
import { connect, ServerProcess } from '../../support/processes.ts'
import { random } from '../core/random.ts'

const KILLS = 4
const RESOURCES = ['stock', 'payment']

interface Order {
  readonly xid: string
  readonly isRollback: boolean
  /** The time from the answer to its begin to its decision (ms). It has lasted at least as long. */
  readonly atLeast: number
}

for (const [seed, snapshotRecords] of [
  [1, 100_000],
  [2, 40],
  [3, 100_000],
  [4, 150]
] as const) {
  longUnless(seed <= 2)(`after kills, every answer is true or says that it is unknown, seed ${seed}`, async (t) => {
    const r = random(seed)
    const mayLack = snapshotRecords < 100_000
    const port = await freePort()
    const options = ['--port', `${port}`, '--http-port', '0', '--snapshot-records', `${snapshotRecords}`]
    const args = ['start', '--kv', `sqlite:${temporaryDirectory(t)}`, '--log-level', 'warn', ...options]
    const start = async () => {
      const server = new ServerProcess(t, args)
      const at = `127.0.0.1:${(await server.ready()).httpPort}`
      const client = await connect(t, { port, applicationId: 'shop' })
      client.keepAlive()
      await client.registerTM()
      await client.registerRM(...RESOURCES)
      return { server, client, at }
    }
    let running = await start()
    const ask = (path: string) => fetch(`http://${running.at}/api/v1/${path}`)
    const get = async <T>(path: string) => (await (await ask(path)).json()) as T
    const order = async (): Promise<Order> => {
      const { client } = running
      const [isRollback, pause] = [r.below(4) === 0, 2 + r.below(30)]
      const { xid } = await client.begin('order')
      const begun = Date.now()
      for (const resource of RESOURCES) await client.register(xid, resource, BranchType.TCC)
      await realSleep(pause)
      const atLeast = Date.now() - begun
      await (isRollback ? client.rollback(xid) : client.commit(xid))
      return { xid, isRollback, atLeast }
    }

    const orders: Order[] = []
    for (let kill = 0; kill < KILLS; kill++) {
      // The counts are written after three seconds, so some kills come before that, and some after it.
      for (let wave = 0; wave < 2; wave++) {
        orders.push(...(await Promise.all(Array.from({ length: 1 + r.below(20) }, order))))
        await realSleep(r.pick([0, 0, 5, 200, 3_300]))
      }
      await running.server.kill('SIGKILL')
      running = await start()
      // An end that was not in the log yet is repeated.
      await eventually(async () => (await get<{ matches: number }>('transactions')).matches === 0, 'the last ends')

      const { total, counted, slowest, points, causes } = await get<Dashboard>('traces')
      const truth = { count: orders.length, rolledBack: orders.filter(({ isRollback }) => isRollback).length }
      if (counted.gaps.length === 0) t.like(total, truth)
      else t.true(total.count <= truth.count && total.rolledBack <= truth.rolledBack && mayLack)
      t.is(causes.examined, truth.rolledBack)
      for (const { xid, ms } of [...slowest, ...points])
        t.true(ms! >= orders.find((one) => one.xid === xid)!.atLeast - 1, `${xid} has lasted ${ms} ms`)
      t.true(total.p50 === null || total.p50 >= 1)
    }

    const { items } = await get<{ items: TransactionSummary[] }>('transactions?ended=true&limit=1000')
    t.is(items.length, orders.length)
    for (const { xid, isRollback, atLeast } of orders) {
      const detail = await get<TransactionDetail>(`transactions/${xid}`)
      const { ms, lanes } = await get<TraceView>(`traces/${xid}`)
      const { status, duration, detailsLost = false, events, branchList } = detail
      const listed = items.find((one) => one.xid === xid)!
      t.deepEqual([listed.status, listed.duration, listed.detailsLost], [status, duration, detail.detailsLost])
      t.is(status, isRollback ? 'Rollbacked' : 'Committed')
      // A snapshot in the middle of phase two lacks the finished branches.
      const kept = RESOURCES.filter((name) => !mayLack || branchList.some(({ resource }) => resource === name))
      t.deepEqual(
        branchList.map(({ resource, status, done, calls }) => [resource, status, done, calls > 0]),
        kept.map((resource) => [resource, `PhaseTwo_${status}`, true, true])
      )
      t.is((await ask(`traces/${xid}/otlp`)).ok, !detailsLost)
      // The next leader may have repeated phase two.
      const since = events.find(({ kind }) => kind === 'leader')?.at ?? Number.POSITIVE_INFINITY
      const early = events.filter(({ kind, at }) => at < since || kind === 'end').map(({ kind }) => kind)
      if (detailsLost) t.deepEqual([duration, ms, lanes, early], [undefined, null, [], ['begin']])
      else t.true(duration! >= atLeast - 1 && ms! >= atLeast - 1 && events.at(-1)!.kind === 'end', xid)
    }
    const lost = items.find(({ detailsLost }) => detailsLost)
    if (!lost) return t.log('these kills have lost nothing')
    const print = async (command: string) =>
      (await runCommand(['tx', command, lost.xid, '--at', running.at])).join('\n')
    t.regex(await print('show'), /^ended +at an unknown time.*PhaseTwo_.*at least 1/ms)
    t.regex(await print('trace'), /duration unknown\n.*A restart or failover has lost its times\.$/)
  })
}
