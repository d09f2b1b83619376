// The page Traces and the search, while a peer of a release leads, and after this version has taken over its data.
import test from 'ava'
import type { TransactionPage } from '../../gateway/operations/operations.ts'
import { createClient } from '../../plugin/client/index.ts'
import { Peers } from '../e2e/peers.ts'
import { eventually } from '../support/eventually.ts'
import { ServerProcess } from '../support/processes.ts'
import { SqlServer } from '../support/sql-server.ts'
import { wholeAnswer } from '../support/whole-answer.ts'
import { checkout, PEERS } from './released.ts'

for (const commit of PEERS)
  test.serial(`periods and labels are right beside a peer of ${commit}, and after it`, async (t) => {
    const kv = await (await SqlServer.start(t, 'PostgreSQL')).createDatabase()
    const peers = new Peers(t, kv)
    const args = ['start', '--kv', kv, '--port', '0', '--http-port', '0']
    const startOld = () => peers.add(new ServerProcess(t, args, {}, undefined, checkout(commit)))
    const old = await startOld()
    const ours = await peers.start()
    await peers.settled()
    t.is(await peers.leader(), old)
    const shop = await createClient({ applicationId: 'shop', servers: [`127.0.0.1:${ours.port}`] })
    t.teardown(() => shop.close())
    await shop.transaction({ name: 'order', labels: { order: 42 } }, () => {})
    for (let i = 0; i < 2; i++) await t.throwsAsync(shop.transaction({ name: '42' }, () => Promise.reject(new Error())))

    const page = { total: { count: 3, rolledBack: 2 }, causes: { examined: 2 }, points: { length: 3 } }
    const check = async () => {
      for (const peer of peers.all) t.like(await wholeAnswer<object>(`${peer.url}/api/v1/traces`), page)
      const { items } = await wholeAnswer<TransactionPage>(`${ours.url}/api/v1/transactions?search=42&named=true`)
      t.like(items, { length: 1, 0: { name: 'order' } })
    }
    await check()
    await peers.end('SIGTERM', old)
    await eventually(async () => (await peers.get('/api/v1/traces')).total.count === 3, 'the last counts')
    await startOld()
    await peers.settled()
    await check()
  })
