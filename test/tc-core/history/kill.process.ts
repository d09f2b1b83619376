// A coordinator is killed under load. Afterwards the history has every transaction that ended, with its branches.
import test from 'ava'
import type { TransactionDetail, TransactionSummary } from '../../../tc-core/operator/operator.ts'
import { Judge } from '../../e2e/judge.ts'
import { Load } from '../../e2e/load.ts'
import { temporaryDirectory } from '../../support/directory.ts'
import { eventually } from '../../support/eventually.ts'
import { freePort } from '../../support/ports.ts'
import { ServerProcess } from '../../support/processes.ts'

const KILLS = 3
const TRANSACTIONS = 100
/** Few, because only so many transactions a second are recorded. */
const CALLERS = 2

interface Page {
  readonly items: readonly TransactionSummary[]
  readonly next: string | null
}

test('kill -9 and restart: every transaction that ended is found', async (t) => {
  // With frequent snapshots, the log alone would not tell what ended.
  const options = ['--http-port', '0', '--log-level', 'warn', '--snapshot-records', '200']
  const kv = `sqlite:${temporaryDirectory(t)}`
  const start = (port: number) => new ServerProcess(t, ['start', '--kv', kv, '--port', `${port}`, ...options])
  let server = start(await freePort())
  let { port, httpPort } = await server.ready()
  const get = async <T>(path: string) =>
    (await (await fetch(`http://127.0.0.1:${httpPort}/api/v1/${path}`)).json()) as T
  const restart = async () => {
    await server.kill('SIGKILL')
    server = start(port)
    ;({ port, httpPort } = await server.ready())
  }
  const judge = new Judge()
  const load = new Load(port, judge, 7)
  t.teardown(() => load.kill())
  const running = load.run(CALLERS)
  for (let kill = 1; kill <= KILLS; kill++) {
    await load.more(TRANSACTIONS)
    await restart()
  }
  load.stop()
  await running
  await load.connect()
  const isQuiet = async () => Object.keys((await get<{ stages: object }>('overview')).stages).length === 0
  await eventually(isQuiet, 'the end of all transactions')
  await restart()
  // The last ends may not have been in the log yet. Then phase two is repeated.
  await load.connect()
  await eventually(isQuiet, 'the end of all transactions once more')
  const found = new Map<string, TransactionSummary>()
  for (let after = ''; ;) {
    const page = await get<Page>(`transactions?ended=true&limit=200${after}`)
    for (const one of page.items) found.set(one.xid, one)
    if (!page.next) break
    after = `&after=${encodeURIComponent(page.next)}`
  }
  const missing = [...judge.transactions.keys()].filter((xid) => !found.has(xid))
  t.deepEqual(missing, [], `of ${judge.transactions.size}`)
  t.true(found.size >= KILLS * TRANSACTIONS)
  const { xid, branches } = [...found.values()].find((one) => one.branches > 0)!
  const detail = await get<TransactionDetail>(`transactions/${xid}`)
  t.is(detail.branchList.length, branches)
  t.is(detail.events.at(-1)!.kind === 'end', !detail.detailsLost, 'the end has its time, unless the kill has lost it')
  await load.close()
})
