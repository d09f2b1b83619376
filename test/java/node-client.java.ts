// The client for Node with Seata's Java client, on our coordinator and on Java's servers.
import { once } from 'node:events'
import test, { type ExecutionContext } from 'ava'
import type { Client, ClientOptions, SeataError } from '../../plugin/client/index.ts'
import { GlobalStatus } from '../../tc-core/wire/messages/codes.ts'
import { findTool } from '../interop/processes.ts'
import { losingFirstCommit } from '../plugin/client/lossy-proxy.ts'
import { createService } from '../plugin/client/routes/service.ts'
import { startApp } from '../support/app.ts'
import { temporaryDirectory } from '../support/directory.ts'
import { eventually, PATIENCE_MS } from '../support/eventually.ts'
import { longTest } from '../support/long-test.ts'
import { startClient } from '../support/node-client.ts'
import { buildJavaClient, Dialogue } from './java-client.ts'
import { startJavaServers } from './java-servers.ts'

const BROKEN = new Error('broken')

async function startShop(t: ExecutionContext, options: Partial<ClientOptions>) {
  const client = await startClient(t, undefined, { applicationId: 'shop', commitTimeout: PATIENCE_MS, ...options })
  const calls: string[] = []
  const reserve = client.api.tcc('stock', {
    fence: false,
    prepare(_: number) {},
    commit: (count) => void calls.push(`commit ${count}`),
    rollback: (count) => void calls.push(`rollback ${count}`)
  })
  return { ...client, reserve, calls }
}

const failing = (api: Client, work: (xid: string) => Promise<unknown>) =>
  api.transaction({}, ({ xid }) => work(xid).then(() => Promise.reject(BROKEN)))

async function eachSideLaunches(t: ExecutionContext, classPath: string, address: string): Promise<void> {
  const java = new Dialogue(findTool('java'), ['-XX:TieredStopAtLevel=1', '-cp', classPath, 'Partner', address])
  t.teardown(() => java.child.kill('SIGKILL'))
  const { api, reserve, calls } = await startShop(t, { servers: [address] })
  for (const [amount, decision] of ['commit', 'rollback'].entries()) {
    const xid = await java.ask('begin')
    await java.ask(`pay ${amount}`)
    await api.join(xid, () => reserve(amount))
    await java.ask(decision)
    await t.throwsAsync(
      api.join(xid, () => reserve(9)),
      { code: 'SEATA_TRANSACTION_ENDED' }
    )
  }
  const both = (xid: string, amount: number) => Promise.all([reserve(amount), java.ask(`join ${xid} ${amount}`)])
  await api.transaction({}, ({ xid }) => both(xid, 2))
  await t.throwsAsync(
    failing(api, (xid) => both(xid, 3)),
    { is: BROKEN }
  )

  const expected = ['commit 0', 'rollback 1', 'commit 2', 'rollback 3']
  await eventually(() => java.lines.includes('rollback 3'))
  t.deepEqual(
    java.lines.filter((line) => /^(commit|rollback) /.test(line)),
    expected
  )
  t.deepEqual(calls, expected)
  await api.close()
  await javaCallsRoute(t, java, address)
}

async function javaCallsRoute(t: ExecutionContext, java: Dialogue, address: string): Promise<void> {
  const { app, listen, work, xids, fate } = await createService(t, address, { trust: () => true })
  app.get('/:how', { config: { transaction: { propagation: 'mandatory' } } }, async ({ url, transaction }) => {
    await work()
    if (url === '/fails') transaction.setRollbackOnly()
    return 'success'
  })
  const origin = await listen()
  const rounds = [
    ['/succeeds', '200', 'commit', 'committed'],
    ['/succeeds', '200', 'rollback', 'rolled back'],
    ['/fails', '500', 'rollback', 'rolled back']
  ] as const
  for (const [index, [path, answer, decision, expected]] of rounds.entries()) {
    const xid = await java.ask('begin')
    t.is(await java.ask(`call ${origin}${path}`), answer)
    await java.ask(decision)
    t.deepEqual([xids[index], await fate(index)], [xid, expected])
  }
  await app.close()
}

/** Resolves with what the client makes of a commit whose answer was lost, when the server has ended the transaction. */
async function afterLostAnswer(t: ExecutionContext, host: string, port: number): Promise<string> {
  const { transactions } = await startClient(t, undefined, { servers: [`${host}:${port}`] })
  let xid = ''
  const ended = () => eventually(async () => (await transactions.requests.status(xid)).status === GlobalStatus.Finished)
  const { api } = await startClient(t, await losingFirstCommit(t, host, port, ended), { commitTimeout: PATIENCE_MS })
  const work = (transaction: { xid: string }) => {
    xid = transaction.xid
    return 'committed'
  }
  return api.transaction({}, work).catch(({ code }: SeataError) => code)
}

/** The answer of a failed handler has a message, and so the result code Failed. */
async function failedHandlersAreRetried(t: ExecutionContext, address: string): Promise<void> {
  const { api } = await startClient(t, undefined, { applicationId: 'bank', servers: [address] })
  const calls = { commit: 0, rollback: 0 }
  const handler = (name: keyof typeof calls) => () => {
    if (++calls[name] < 3) throw new Error('银行 says 503 '.repeat(100))
  }
  const charge = api.tcc('charge', {
    fence: false,
    prepare() {},
    commit: handler('commit'),
    rollback: handler('rollback')
  })
  await api.transaction({}, () => charge())
  await t.throwsAsync(
    failing(api, () => charge()),
    { is: BROKEN }
  )
  await eventually(() => calls.commit >= 3 && calls.rollback >= 3, 'the retries')
}

test('file: Node and Java launch and take part on both servers, and a lost answer to a commit is reported truthfully', async (t) => {
  // Java's server compresses its calls.
  const starting = startJavaServers(t, 'file', ['-Dseata.transport.compressor=gzip'])
  const [classPath, java, ours] = await Promise.all([buildJavaClient(temporaryDirectory(t)), starting, startApp(t)])
  await eachSideLaunches(t, classPath, `127.0.0.1:${ours.port}`)
  await eachSideLaunches(t, classPath, `${java.host}:${java.port}`)
  await failedHandlersAreRetried(t, `${java.host}:${java.port}`)
  t.is(await afterLostAnswer(t, '127.0.0.1', ours.port), 'committed')
  t.is(await afterLostAnswer(t, java.host, java.port), 'SEATA_OUTCOME_UNKNOWN')
})

longTest('raft: discovery and a list both find the leader, and the next one; a follower commits nothing', async (t) => {
  const { host, port, members } = await startJavaServers(t, 'raft')
  const registry = { raft: members.map(({ httpPort }) => `${host}:${httpPort}`), username: 'seata', password: 'seata' }
  const shops = [
    await startShop(t, { registry }),
    await startShop(t, { applicationId: 'other', servers: members.map(({ port }) => `${host}:${port}`) })
  ]
  for (const { api, reserve, calls } of shops) {
    await api.transaction({}, () => reserve(1))
    await t.throwsAsync(
      failing(api, () => reserve(2)),
      { is: BROKEN }
    )
    t.deepEqual(calls.splice(0), ['commit 1', 'rollback 2'])
  }

  const follower = members.find((member) => member.port !== port)!
  const misled = await startClient(t, undefined, { servers: [`${host}:${follower.port}`], commitTimeout: 200 })
  const { api, transactions } = shops[0]!
  await api.transaction({}, async ({ xid }) => {
    await t.throwsAsync(misled.transactions.requests.commit(xid), { message: /not a leader/ })
    t.is((await transactions.requests.status(xid)).outcome, 'open')
  })

  // A new Java leader rolls back all open transactions, and may have forgotten them by the time that the commit arrives.
  // The commit can also get there first. Either way, the branch must end as its caller was told.
  const expectedCalls: string[] = []
  async function noteOutcome(shop: number, work: Promise<void>) {
    const error = await work.catch((error) => error)
    if (error) t.regex(error.code, /^SEATA_(ROLLED_BACK|OUTCOME_UNKNOWN)$/)
    expectedCalls[shop] = error ? 'rollback 3' : 'commit 3'
    t.log(error?.code ?? 'committed')
  }
  const [first, second] = [shops[0]!, shops[1]!]
  const across = first.api.transaction({ timeout: 600_000 }, async () => {
    await first.reserve(3)
    const inner = second.api.transaction({ timeout: 600_000 }, async () => {
      await second.reserve(3)
      const leader = members.find((member) => member.port === port)!.process
      leader.kill('SIGKILL')
      await once(leader, 'exit')
    })
    await noteOutcome(1, inner)
  })
  await noteOutcome(0, across)
  for (const [shop, { api, reserve, calls }] of shops.entries()) {
    await api.transaction({}, () => reserve(4))
    await eventually(() => calls.length >= 2)
    t.deepEqual(calls.sort(), ['commit 4', expectedCalls[shop]].sort())
  }
})
