// The Redis engine with a real Redis Cluster of several shards, also while slots migrate.
import test, { type ExecutionContext } from 'ava'
import { kvCheck } from '../../plugin/commands/kv-check.ts'
import { ValueMissing } from '../../tc-core/storage/common/port.ts'
import { CHECKS } from '../../tc-core/storage/conformance.ts'
import { openStorage } from '../../tc-core/storage/open.ts'
import { slotOf } from '../../tc-core/storage/redis/slots.ts'
import { Cluster } from '../e2e/cluster.ts'
import { conclude, startLoad } from '../e2e/judged.ts'
import { longTest } from '../support/long-test.ts'
import { command } from './raftkv-servers.ts'
import { RedisCluster } from './redis-cluster.ts'

let redis: RedisCluster
test.before(async () => {
  redis = await RedisCluster.start()
})
test.after.always(() => redis?.end())

async function open(t: ExecutionContext) {
  const storage = await openStorage(redis.url)
  t.teardown(() => storage.close())
  return storage
}

const bytes = (text: string) => Buffer.from(text)

test.serial('slots are those of Redis, and each shard is listed with its memory', async (t) => {
  for (const key of ['plain', '{a:1}:e:1', '{}x{y}', 'x{{y}}', '{订单}1', '{open'])
    t.is(slotOf(key), (await command(redis.nodes[0]!, 'CLUSTER', 'KEYSLOT', key)) as number, key)
  const shards = await (await open(t)).members!()!
  t.deepEqual(shards.map(([one]) => one!.address).sort(), redis.nodes.slice(0, 2).sort())
  t.true(shards.flat().every(({ trouble, usedBytes }) => trouble === null && usedBytes! > 0))
})

test.serial(
  'while a slot migrates, a key is written once, wherever it is, and the end of a log can be read',
  async (t) => {
    const [lane, other] = [(await open(t)).lane('0'), (await open(t)).lane('0')]
    const [stays, moved, added, missing] = ['stays', 'moved', 'added', 'missing'].map((name) => `{once}:${name}`) as [
      string,
      string,
      string,
      string
    ]
    for (const key of [stays, moved]) await lane.set(key, bytes(key))
    const migration = await redis.migrate(slotOf(stays))
    await migration.move([moved])
    t.true(await lane.setIfAbsent(added, bytes(added), { key: stays, prefix: bytes('{once}:s') }))
    // The lane has just been sent to the target, which would accept this write.
    for (const key of [stays, moved, added]) t.false(await lane.setIfAbsent(key, bytes('again')), key)
    const lost = { key: missing, prefix: bytes('') }
    await t.throwsAsync(lane.setIfAbsent('{once}:next', bytes('next'), lost), { instanceOf: ValueMissing })
    const all = [stays, moved, missing, added]
    const values = [bytes(stays), bytes(moved), null, bytes(added)]
    t.deepEqual(await lane.getMany(all), values)
    t.deepEqual(await lane.getMany([missing, missing]), [null, null])
    await lane.delete([stays, added])
    await migration.finish()
    t.deepEqual(await other.getMany([...all, 'elsewhere']), [null, bytes(moved), null, null, null])
  }
)

test.serial('all promises of a store are kept in a slot that migrates', async (t) => {
  const migration = await redis.migrate(slotOf('{check}'))
  for (const check of CHECKS)
    await t.notThrowsAsync(
      check.run(
        () => open(t),
        (name) => `{check}:${name}`
      ),
      check.name
    )
  await migration.finish()
})

longTest('kv-check tests every shard', async (t) => {
  const lines: string[] = []
  t.true(await kvCheck(redis.url, (line) => void lines.push(line), undefined, 50))
  t.true(lines.filter((line) => line.startsWith('The shard at')).length >= 2)
})

longTest(
  'a cluster passes the judge while all of its slots migrate, and a node starts in the middle of that',
  async (t) => {
    const cluster = new Cluster(t, redis.url, ['--snapshot-records', '200'])
    for (const name of ['n1', 'n2', 'n3']) await cluster.node(name)
    const gateway = await cluster.gateway()
    await cluster.settled()
    const run = startLoad(t, gateway.port)
    const slots = [0, 1, 2, 3, 4, 5, 6, 7, 'meta', 'live'].map((tag) => slotOf(`{default:${tag}}`))
    for (const name of ['n1', 'n2']) {
      await run.load.more(200)
      const migrations = await Promise.all(slots.map((slot) => redis.migrate(slot)))
      await run.load.more(200, 'while slots migrate')
      const { process, link } = cluster.nodes.get(name)!
      await process.kill('SIGKILL')
      await cluster.node(name, link)
      await cluster.settled()
      for (const { finish } of migrations) await finish()
    }
    await run.load.more(200)
    await conclude(t, cluster, run)
    t.log(`${run.load.lost} requests without an answer`)
  }
)
