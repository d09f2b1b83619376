// A coordinator is killed under load again and again. No acknowledged step is lost, each transaction has one decision, which is sent to every branch, and at
// the end no transaction and no lock is left.

import test from 'ava'
import { temporaryDirectory } from '../support/directory.ts'
import { eventually } from '../support/eventually.ts'
import { freePort } from '../support/ports.ts'
import { ServerProcess } from '../support/processes.ts'
import { runs } from '../support/runs.ts'
import { Judge } from './judge.ts'
import { Load } from './load.ts'

const KILLS = runs(4, 10)
const TRANSACTIONS = 200
const CALLERS = 32

interface Fragment {
  readonly transactions: number
  readonly locks: number
}

async function fragments(httpPort: number): Promise<Fragment[]> {
  const response = await fetch(`http://127.0.0.1:${httpPort}/health/detail`)
  return ((await response.json()) as { fragments: Fragment[] }).fragments
}

test('one process with one fragment is killed again and again under load, and nothing is lost', async (t) => {
  const kv = `sqlite:${temporaryDirectory(t)}`
  // With frequent snapshots, some kills happen while a snapshot is written or the log is trimmed.
  const options = ['--kv', kv, '--http-port', '0', '--snapshot-records', '100', '--log-level', 'warn']
  let server = new ServerProcess(t, ['start', '--port', String(await freePort()), ...options])
  let { port, httpPort } = await server.ready()
  const judge = new Judge()
  const load = new Load(port, judge, 42)
  t.teardown(() => load.kill())
  const running = load.run(CALLERS)
  for (let kill = 1; kill <= KILLS; kill++) {
    await load.more(TRANSACTIONS + kill * 37)
    await server.kill('SIGKILL')
    server = new ServerProcess(t, ['start', '--port', String(port), ...options])
    ;({ port, httpPort } = await server.ready())
  }
  await eventually(() => load.lost > 0 && judge.conflicts > 0)
  load.stop()
  await running
  await load.connect()
  await eventually(
    async () => (await fragments(httpPort)).every((f) => f.transactions === 0 && f.locks === 0),
    'the end of every transaction and the last lock'
  )
  t.deepEqual(judge.verdict(), [])
  t.true(judge.transactions.size >= KILLS * TRANSACTIONS)
  t.log(`${judge.transactions.size} transactions, ${judge.conflicts} conflicts, ${load.lost} answers lost to the kills`)
  await load.close()
})
