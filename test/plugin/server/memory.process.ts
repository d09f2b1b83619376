// A coordinator with a small heap, and more transactions than fit into it.
import test from 'ava'
import { GlobalStatus } from '../../../tc-core/wire/messages/codes.ts'
import type { SeataClient } from '../../client/client.ts'
import { temporaryDirectory } from '../../support/directory.ts'
import { connect, ServerProcess } from '../../support/processes.ts'

const SMALL = { NODE_OPTIONS: '--max-old-space-size=64' }
const AT_A_TIME = 200
const HOUR_MS = 3_600_000

/** Begins transactions until one is refused. Resolves with those that began and the refusal. */
async function fill(client: SeataClient): Promise<{ xids: string[]; refusal: string }> {
  const xids: string[] = []
  for (;;) {
    const results = await Promise.all(Array.from({ length: AT_A_TIME }, () => client.begin('order', HOUR_MS)))
    xids.push(...results.flatMap(({ xid }) => xid || []))
    const refused = results.find(({ resultCode }) => resultCode === 0)
    if (refused) return { xids, refusal: refused.msg }
  }
}

test('begins that do not fit are refused, running transactions go on, and later ones begin again', async (t) => {
  const args = ['start', '--port', '0', '--http-port', '0', '--kv', `sqlite:${temporaryDirectory(t)}`]
  const first = new ServerProcess(t, args, SMALL)
  const { port, httpPort } = await first.ready()
  const client = await connect(t, { port })
  await client.registerTM()
  const { xids, refusal } = await fill(client)
  t.regex(refusal, /^TransactionException\[Fail to store global session, \d+ of \d+ MiB of memory are in use/)
  t.true(xids.length > 1_000, `${xids.length} began`)
  const metrics = await (await fetch(`http://127.0.0.1:${httpPort}/metrics`)).text()
  t.regex(metrics, /^seata_memory_refused_total [1-9]/m)
  t.is(first.stderr.split('memory is full: new transactions are refused').length, 2, 'it is said once')

  const replaced = async () => {
    t.is((await client.commit(xids.shift()!)).globalStatus, GlobalStatus.Committed)
    return (await client.begin()).xid !== ''
  }
  // A garbage collection measures the heap anew, and may find it above the limit. Then several must end first.
  let fits = false
  for (const half = xids.length / 2; xids.length > half && !fits;) fits = await replaced()
  t.true(fits, 'where some have ended another fits')

  await first.kill('SIGKILL')
  const again = await connect(t, { port: (await new ServerProcess(t, args, SMALL).ready()).port })
  await again.registerTM()
  for (const xid of [xids[0]!, xids.at(-1)!]) t.is((await again.commit(xid)).globalStatus, GlobalStatus.Committed)
})
