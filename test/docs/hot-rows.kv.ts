// The commands and texts of the page on hot rows, on two real peers.
import test from 'ava'
import { createClient } from '../../plugin/client/index.ts'
import { Peers } from '../e2e/peers.ts'
import { runCommand } from '../support/command.ts'
import { SqlServer } from '../support/sql-server.ts'
import { blocksOf, commandsOf } from './markdown.ts'

const PAGE = 'docs/guides/operate/hot-rows.md'

test('limits are set at the start and while peers run, and a refused caller is told why', async (t) => {
  const [start, set] = commandsOf(PAGE).map((command) => command.split(' ').slice(1))
  const [changed, refusal] = blocksOf(PAGE, 'text').map((text) => text.trim())
  const peers = new Peers(t, await (await SqlServer.start(t, 'PostgreSQL')).createDatabase(), ...start!.slice(1))
  await peers.growTo(2)
  await peers.settled()
  const run = async (...words: string[]) => (await runCommand([...words, '--at', peers.all[0]!.url])).join('\n')
  t.is(await run(...set!), changed!)
  t.regex(await run('cluster', 'set', 'load-control=POST /orders=2'), /^loadControl.POST \/orders is 2 from now on/)
  t.regex(await run('cluster'), /loadControl.purchase +1 /)

  const seata = await createClient({ applicationId: 'shop', servers: peers.all.map(({ port }) => `127.0.0.1:${port}`) })
  t.teardown(() => seata.close())
  const impatient = Array.from({ length: 20 }, () => seata.transaction({ name: 'purchase', timeout: 2 }, () => {}))
  const ends = await Promise.allSettled(impatient)
  t.true(ends.some((end) => end.status === 'rejected' && end.reason.message.includes(refusal)))
  t.regex(await run('status'), /purchase runs 1 at once/)
})
