// What operators are told of the members of a real etcd: one that is frozen, and a database that is nearly full.
import test from 'ava'
import type { ClusterAnswer } from '../../plugin/admin/api/cluster-view.ts'
import { openStorage } from '../../tc-core/storage/open.ts'
import { Cluster } from '../e2e/cluster.ts'
import { Receiver } from '../plugin/alerts/receiver.ts'
import { eventually } from '../support/eventually.ts'
import { longTest } from '../support/long-test.ts'
import { ServerProcess } from '../support/processes.ts'
import { EtcdServers } from './etcd.ts'

const QUOTA = 16 * 2 ** 20

let etcd: EtcdServers
test.before(async () => {
  etcd = await EtcdServers.start(3, [`--quota-backend-bytes=${QUOTA}`])
})
test.after.always(() => etcd?.stop())

test.serial(
  'all members are found from one address, with their roles, sizes and quota, and a frozen one is noticed',
  async (t) => {
    const leader = await etcd.leader(3)
    const storage = await openStorage(`etcd://${etcd.hosts.split(',')[leader]}`)
    t.teardown(() => storage.close())
    const members = async () => (await storage.members!()!).flat().sort((a, b) => a.name.localeCompare(b.name))
    await eventually(
      async () => (await members()).filter(({ quotaBytes }) => quotaBytes === QUOTA).length === 3,
      'all quotas'
    )
    const all = await members()
    t.is(all.map(({ address }) => address).join(), etcd.hosts)
    t.deepEqual(all.map(({ role }) => role).sort(), ['follower', 'follower', 'leader'])
    t.true(all.every(({ usedBytes, lag }) => usedBytes! > 0 && lag! < 10))
    const frozen = (leader + 1) % 3
    t.teardown(() => etcd.resume(frozen))
    await etcd.pause(frozen)
    t.like((await members())[frozen], { name: `m${frozen}`, role: 'unknown', trouble: 'no answer within 1000 ms' })
    etcd.resume(frozen)
    await eventually(async () => (await members()).every(({ trouble }) => trouble === null), 'the return of the member')
  }
)

longTest(
  'a frozen member and a nearly full database open alerts, and show in the API, the command and the metrics',
  async (t) => {
    const receiver = await Receiver.start(t)
    const cluster = new Cluster(t, etcd.url, ['--fragments', '1'], { SEATA_ALERT_URL: receiver.url })
    const node = await cluster.node('n1')
    const gateway = await cluster.gateway()
    const told = (words: string) => eventually(() => receiver.words.includes(words), `the alert ${words}`)
    const frozen = ((await etcd.leader(3)) + 1) % 3
    t.teardown(() => etcd.resume(frozen))
    await etcd.pause(frozen)
    await told('open store-at-risk')
    const { stores } = (await (
      await fetch(`http://127.0.0.1:${gateway.httpPort}/api/v1/cluster`)
    ).json()) as ClusterAnswer
    t.like(stores[0], { trouble: null, spare: 0, quotaBytes: QUOTA })
    const metrics = await (await fetch(`http://127.0.0.1:${node.httpPort}/metrics`)).text()
    t.regex(metrics, new RegExp(`seata_store_member_up{.*member="m${frozen}".*} 0`))
    const shown = new ServerProcess(t, ['cluster', '--at', `127.0.0.1:${node.httpPort}`])
    await shown.line(new RegExp(`member m${frozen}: no .*; one more failure stops the store`))
    etcd.resume(frozen)
    await told('solved store-at-risk')
    const storage = await openStorage(etcd.url)
    t.teardown(() => storage.close())
    // How much space etcd needs for a value depends on which writes it commits together, so it is asked.
    const used = async () => Math.max(...(await storage.members!()!).flat().map(({ usedBytes }) => usedBytes ?? 0))
    for (let i = 0; (await used()) < 0.82 * QUOTA; i++)
      await storage.lane('').set(`filler${i}`, Buffer.alloc(QUOTA / 256))
    await told('open store-space')
  }
)
