// A coordinator with a small heap admits transactions until it is full. Then all of them time out while their RM is away.

import { BranchType } from '../../tc-core/wire/messages/codes.ts'
import { Cluster } from '../e2e/cluster.ts'
import { temporaryDirectory } from '../support/directory.ts'
import { longTest } from '../support/long-test.ts'
import { firstOrAll } from '../support/runs.ts'
import { application, fillUp, PATIENCE_MS, rollBackAll, startCapped, untilFailedCalls } from './capped.ts'

const HEAP_MIB = 80
const heapOf = (mib: number) => ({ NODE_OPTIONS: `--max-old-space-size=${mib}` })

const KINDS = ['a table per row', 'one row', 'a resource per row', 'data with one Chinese character'] as const

for (const kind of firstOrAll(KINDS)) {
  longTest(`${kind}: the process survives the timeouts and a restart, and rolls everything back`, async (t) => {
    const kv = `sqlite:${temporaryDirectory(t)}`
    const first = await startCapped(t, kv, HEAP_MIB)
    const client = await application(t, first.port)
    const { length } = await fillUp(client, kind)
    t.true(length > 1000, `${length} were admitted`)
    client.close()
    first.server.child.kill('SIGUSR2')
    await untilFailedCalls(first, length)
    await first.server.kill('SIGKILL')
    t.is(await rollBackAll(t, await startCapped(t, kv, HEAP_MIB, 1), kind, length), length)
    t.log(`${length} transactions`)
  })
}

longTest('transactions that were admitted without branches cannot exhaust the heap with them', async (t) => {
  const { port } = await startCapped(t, `sqlite:${temporaryDirectory(t)}`, HEAP_MIB)
  const client = await application(t, port)
  const begun = await Promise.all(Array.from({ length: 2000 }, () => client.begin('pay', PATIENCE_MS)))
  const data = `${'x'.repeat(60_000)}付`
  let refusal = ''
  for (const { xid } of begun) refusal ||= (await client.register(xid, 'db', BranchType.TCC, '', data)).msg
  t.regex(refusal, /the memory of the coordinator is full/)
  t.is((await client.commit(begun.at(-1)!.xid)).resultCode, 1)
})

longTest('a leader admits no more than fits into a follower with less memory', async (t) => {
  const env = heapOf(2048)
  const cluster = new Cluster(t, undefined, ['--fragments', '1'], env)
  await cluster.node('large')
  await cluster.command('cluster', 'set', 'maxFragments=1')
  const { port } = await cluster.gateway()
  Object.assign(env, heapOf(HEAP_MIB))
  const small = await cluster.node('small')
  const client = await application(t, port)
  await fillUp(client, 'data with one Chinese character')
  t.regex((await client.begin()).msg, new RegExp(`of ${Math.round(0.7 * HEAP_MIB)} MiB of memory are in use`))
  t.like((await small.fragments())[0], { role: 'follower', trouble: null })
})
