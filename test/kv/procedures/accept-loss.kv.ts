// The steps of "A store that loses data" in docs/guides/operate/backup.md, after a failover has lost a commit.
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import test from 'ava'
import { BranchType, GlobalStatus } from '../../../tc-core/wire/messages/codes.ts'
import { Peers } from '../../e2e/peers.ts'
import { runCommand } from '../../support/command.ts'
import { eventually } from '../../support/eventually.ts'
import { freeze } from '../../support/freeze.ts'
import { connect } from '../../support/processes.ts'
import { FailingOver } from '../failing-over.ts'

test('a lost commit goes on, and an undecided transaction is reconciled while the services are kept out', async (t) => {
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
  t.regex(list, new RegExp(`^The outcome .*\n.*${xid} is undecided.*\n[^]*need nothing: 1[^]*Next, keep them out.*$`))

  const folder = mkdtempSync(join(tmpdir(), 'seata-test-'))
  t.teardown(() => rmSync(folder, { recursive: true }))
  const access = join(folder, 'access.yml')
  writeFileSync(access, 'clients:\n  allow: []\n')
  const [{ url }] = await Promise.all([peers.start('--access', access), peers.start('--access', access)])
  await peers.settled()
  await t.throwsAsync(service())

  const command = async (...words: string[]) =>
    (await runCommand([...words, '--at', url], {}, async () => (words[1] === 'give-up' ? xid : 'yes'))).join()
  t.regex(await command('clients'), /No client is connected/)
  t.true((await command('tx', 'list', '--limit', '1000')).includes(xid))
  t.regex(await command('tx', 'show', xid), /Begin/)
  await command('tx', 'rollback', xid, '--reason', 'committed')
  const giveUp = () => command('tx', 'give-up', xid, '--reason', 'committed')
  await eventually(async () => !/try again/i.test(await giveUp().catch(String)), 'its end')
  t.false((await command('tx', 'list')).includes(xid))

  const lockedOut = [...peers.all]
  await peers.start()
  await peers.end('SIGTERM', ...lockedOut)
  const next = await service()
  t.like(await next.commit(paid), { globalStatus: GlobalStatus.Committed })
  t.like(await next.register((await next.begin()).xid, 'db', BranchType.AT, 't:1,2'), { resultCode: 1 })
})
