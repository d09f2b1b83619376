// Redis as it is deployed: unsafe settings, a cluster that is formed late, and the ways in which nodes announce themselves, with and without TLS.
import { join } from 'node:path'
import test, { type ExecutionContext } from 'ava'
import { kvCheck } from '../../plugin/commands/kv-check.ts'
import { systemRuntime } from '../../tc-core/base/runtime.ts'
import { MemberWatch } from '../../tc-core/cluster/stores/member-watch.ts'
import { type Storage, StoreUnavailable } from '../../tc-core/storage/common/port.ts'
import { Connection } from '../../tc-core/storage/redis/connection.ts'
import { openRedis } from '../../tc-core/storage/redis/redis.ts'
import { slotOf } from '../../tc-core/storage/redis/slots.ts'
import { REDIS_TUNING } from '../../tc-core/storage/redis/tuning.ts'
import { parseRedisUrl } from '../../tc-core/storage/redis/url.ts'
import { createCertificate } from '../plugin/security/tls/certificates.ts'
import { eventually, PATIENCE_MS } from '../support/eventually.ts'
import { longTest } from '../support/long-test.ts'
import { freePort } from '../support/ports.ts'
import { RedisServer } from './redis-server.ts'

const TUNING = { ...REDIS_TUNING, connectMs: PATIENCE_MS, commandMs: PATIENCE_MS, operationMs: PATIENCE_MS, openMs: 0 }
const TLS =
  '--tls-port {port} --tls-cluster yes --tls-auth-clients no --tls-cert-file cert --tls-key-file key --tls-ca-cert-file ca'
const authority = createCertificate({ name: 'authority' })

/** @param name the only one in its certificate; without it, there is no TLS */
async function start(t: ExecutionContext, options: string[] = [], name?: string) {
  const { cert, key } = createCertificate({ by: authority, names: [name ?? 'unused'] })
  const server = await RedisServer.start([...options, ...(name ? TLS.split(' ') : [])], {
    cert,
    key,
    ca: authority.cert
  })
  t.teardown(() => server.end())
  const url = name
    ? `rediss://localhost:${server.port}?ca=${join(server.directory, 'ca')}`
    : `redis://127.0.0.1:${server.port}`
  const login = { ...parseRedisUrl(url), aliases: name ? [name] : [] }
  const send = async (line: string) => {
    const connection = await Connection.open(`127.0.0.1:${server.port}`, login, TUNING)
    return String(await connection.send(line.split(' ')).finally(() => connection.drop('closed')))
  }
  await eventually(() => send('PING').then(Boolean, () => false), 'the start of Redis')
  return { server, url, send }
}

async function startNode(t: ExecutionContext, name?: string) {
  const bus = await freePort()
  const node = await start(t, ['--cluster-enabled', 'yes', '--cluster-port', String(bus)], name)
  return { ...node, meet: `CLUSTER MEET 127.0.0.1 ${node.server.port} ${bus}`, id: await node.send('CLUSTER MYID') }
}
type Node = Awaited<ReturnType<typeof startNode>>

const says = (node: Node, line: string, text: string) =>
  eventually(async () => (await node.send(line)).includes(text), text)

async function form(a: Node, b: Node): Promise<void> {
  await a.send('CLUSTER ADDSLOTSRANGE 0 8191')
  await b.send('CLUSTER ADDSLOTSRANGE 8192 16383')
  await a.send(b.meet)
  for (const node of [a, b]) await says(node, 'CLUSTER INFO', 'cluster_state:ok')
}

async function open(t: ExecutionContext, url: string): Promise<Storage> {
  const storage = await openRedis(url, TUNING)
  t.teardown(() => storage.close())
  return storage
}

async function assertSharded(t: ExecutionContext, storage: Storage): Promise<void> {
  for (const key of ['a', 'b']) await storage.lane('0').set(key, Buffer.from(key))
  t.is(String(await storage.lane('0').getMany(['a', 'b'])), 'a,b')
  t.not(storage.shardOf?.('a'), storage.shardOf?.('b'))
}

test('settings that lose data are reported while they apply', async (t) => {
  const { url, send } = await start(t)
  const [plain, durable] = [await open(t, url), await open(t, `${url}?durable=yes`)]
  const remedies = async (storage: Storage) =>
    (await storage.members!()!)[0]![0]!.unsafe!.map((text) => text.split(': set ')[1])
  await send('CONFIG SET maxmemory-policy volatile-lru')
  t.deepEqual(await remedies(plain), [])
  await send('CONFIG SET maxmemory-policy allkeys-lfu appendonly no appendfsync everysec no-appendfsync-on-rewrite yes')
  const all = ['maxmemory-policy noeviction', 'appendonly yes', 'appendfsync always', 'no-appendfsync-on-rewrite no']
  t.deepEqual(await remedies(plain), all)
  t.deepEqual(await remedies(durable), all.slice(0, 1))
  await send('ACL SETUSER default -config')
  t.deepEqual(await remedies(plain), [...all.slice(0, 2), undefined])
  t.regex((await plain.members!()!)[0]![0]!.unsafe![2]!, /^it hides .* ordinary cache loses .* durable=yes .* MemoryDB/)
  t.deepEqual(await remedies(durable), all.slice(0, 1))
})

test('kv-check fails for settings that lose data', async (t) => {
  const { url, send } = await start(t)
  await send('CONFIG SET appendfsync everysec')
  const lines: string[] = []
  t.false(await kvCheck(url, (line) => lines.push(line), undefined, 1))
  t.regex(lines.join('\n'), /^UNSAFE .*set appendfsync always.*^NOT SAFE/ms)
  await send('ACL SETUSER default -config')
  t.false(await kvCheck(url, () => {}, undefined, 1))
  t.true(await kvCheck(`${url}?durable=yes`, (line) => lines.push(line), undefined, 1))
  t.regex(lines.slice(-2).join('\n'), /^TOLD +durable=yes .*\n.* only if what its URL tells is true/)
})

longTest('a start waits until the cluster is formed, and finds the shards however they are announced', async (t) => {
  const [a, b] = [await startNode(t), await startNode(t)]
  const error = await t.throwsAsync(openRedis(a.url, TUNING), { message: /not formed yet/ })
  t.true(error.cause instanceof StoreUnavailable)
  await form(a, b)
  for (const node of [a, b]) await node.send('ACL SETUSER limited on >secret ~* +@all -cluster')
  await assertSharded(t, await open(t, a.url.replace('//', '//limited:secret@')))
  // No node has a hostname, so the last one announces question marks.
  for (const type of ['ip', 'unknown-endpoint', 'hostname']) {
    for (const node of [a, b]) await node.send(`CONFIG SET cluster-preferred-endpoint-type ${type}`)
    await assertSharded(t, await open(t, a.url))
  }
  const storage = await open(t, a.url)
  await b.send('DEL a')
  await a.send(`CLUSTER SETSLOT ${slotOf('a')} IMPORTING ${b.id}`)
  for (const node of [a, b]) await node.send(`CLUSTER SETSLOT ${slotOf('a')} NODE ${a.id}`)
  t.true(await storage.lane('0').setIfAbsent('a', Buffer.from('moved')))
  t.is(await a.send('GET a'), 'moved')
})

longTest('with TLS, a node that announces its IP address needs a name of the URL, or its hostname', async (t) => {
  const [a, b] = [await startNode(t, 'localhost'), await startNode(t, 'b.test')]
  await form(a, b)
  const [first, second] = (await (await open(t, a.url)).members!()!).flat()
  t.is(first!.trouble, null)
  t.regex(second!.trouble!, /does not match certificate/)
  await b.send('CONFIG SET cluster-announce-hostname b.test')
  await says(a, 'CLUSTER SLOTS', 'b.test')
  await assertSharded(t, await open(t, a.url))
})

test('a replica is unsafe, counts as a spare, and stays listed when it has failed', async (t) => {
  const [a, b, replica] = [await startNode(t), await startNode(t), await startNode(t)]
  await a.send('CONFIG SET repl-diskless-sync-delay 0 repl-ping-replica-period 1')
  await a.send('CLUSTER ADDSLOTSRANGE 0 16383')
  for (const node of [b, replica]) {
    await node.send(a.meet)
    await says(node, 'CLUSTER SLOTS', a.id)
    await node.send(`CLUSTER REPLICATE ${a.id}`)
  }
  const watch = new MemberWatch(await open(t, a.url), systemRuntime)
  t.teardown(() => watch.stop())
  watch.start()
  const health = () => watch.health({ store: 0, trouble: null, fragments: [] })
  await eventually(() => health().spare === 2, 'two replicas')
  t.regex(health().members[0]!.unsafe!.join(), /without replicas/)
  await says(b, 'CLUSTER NODES', replica.id)
  await replica.server.kill()
  for (const node of [a, b]) await node.send('CONFIG SET cluster-node-timeout 1000')
  await eventually(
    () => health().spare === 1 && health().members.some(({ trouble }) => trouble?.endsWith('as failed')),
    'the failure'
  )
  t.is(health().members.length, 3)
})
