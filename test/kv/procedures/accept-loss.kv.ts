// The steps of "A store that loses data" in docs/guides/operate/backup.md, after a failover has lost a commit.
import test from 'ava'
import { BranchType, GlobalStatus } from '../../../tc-core/wire/messages/codes.ts'
import { Peers } from '../../e2e/peers.ts'
import { runCommand } from '../../support/command.ts'
import { eventually } from '../../support/eventually.ts'
import { freeze } from '../../support/freeze.ts'
import { connect } from '../../support/processes.ts'
import { FailingOver } from '../failing-over.ts'

test('a lost commit goes on, and an undecided transaction is on hold until it is settled', async (t) => {
  const database = await FailingOver.start(t, 'PostgreSQL')
  const peers = new Peers(t, database.url)
  const service = async (peer = peers.all[0]!) => {
    const client = (await connect(t, peer)).keepAlive()
    for (const answer of [await client.registerTM(), await client.registerRM('db')])
      if (!('identified' in answer && answer.identified)) throw new Error('refused')
    return client
  }
  const leader = await peers.start()
  const client = await service(leader)
  const [{ xid: paid }, { xid }] = [await client.begin('paid', 600_000), await client.begin('open', 600_000)]
  await client.register(paid, 'db', BranchType.AT, 't:2')
  await client.register(xid, 'db', BranchType.AT, 't:1')
  const failOver = await database.lag()
  await client.commit(paid)
  // The new peer takes the frozen one for dead, and writes in the place of the commit.
  await freeze(leader.process.child.pid!)
  await failOver()
  const heir = await peers.start()
  await eventually(async () => (await peers.get('/health/detail', heir)).ok, 'its lead')
  leader.process.child.kill('SIGCONT')
  await eventually(async () => /has lost data/.test(JSON.stringify(await peers.get('/health', heir))), 'the halt')

  await peers.end('SIGTERM', leader, heir)
  const list = (await runCommand(['accept-loss', '--kv', database.url], {}, async () => 'yes')).join('\n')
  t.regex(list, new RegExp(`^The outcome .*\n.*${xid} is undecided.*\n[^]*need nothing: 1[^]*starts on hold.*$`))

  const [{ url }] = await Promise.all([peers.start(), peers.start()])
  await peers.settled()
  const next = await service()
  t.regex((await next.begin()).msg, /on hold/)
  const command = async (...words: string[]) => (await runCommand([...words, '--at', url])).join()
  t.regex(await command('status'), /on hold after a loss of data.*1 undecided/)
  await command('tx', 'skip', xid, '--outcome', 'committed', '--reason', 'paid', '--confirm', `skip committed ${xid}`)
  await command('end-hold', '--reason', 'all is checked', '--yes')
  t.like(await next.commit(paid), { globalStatus: GlobalStatus.Committed })
  t.like(await next.register((await next.begin()).xid, 'db', BranchType.AT, 't:1,2'), { resultCode: 1 })
})
