// The Redis engine against a fake cluster: time limits, size limits, closing, the handling of secrets, and URLs.
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import test from 'ava'
import { StorageError } from '../../../../tc-core/storage/common/port.ts'
import { openStorage } from '../../../../tc-core/storage/open.ts'
import { openRedis } from '../../../../tc-core/storage/redis/redis.ts'
import { createCertificate } from '../../../plugin/security/tls/certificates.ts'
import { eventually } from '../../../support/eventually.ts'
import { bytes, laneTo, open, PATIENT, slot, start } from './harness.ts'
import type { StandIn } from './stand-in.ts'

/** Resolves when the call fails for this reason. On a busy machine its time may be up before the store has given the reason. */
function fails(call: () => Promise<unknown>, reason: RegExp): Promise<void> {
  const isIt = (error: unknown) => error instanceof StorageError && reason.test(error.message)
  return eventually(() => call().then(() => false, isIt), `a failure like ${reason}`)
}

test.serial('an operation rejects within its time limit and reports the last failure', async (t) => {
  const cluster = await start(t)
  const lane = await laneTo(t, cluster, { operationMs: 400 })
  cluster.leader = null
  await fails(
    () => lane.setIfAbsent('k', bytes('v')),
    /^not done within 400 ms; 127\.0\.0\.1:\d+: CLUSTERDOWN No raft leader$/
  )
  await fails(() => lane.get('k'), /No raft leader/)
  await cluster.stop()
  await t.throwsAsync(lane.delete(['k']), { instanceOf: StorageError })
  await fails(() => lane.get('k'), /ECONNREFUSED/)
  for (const i of [0, 1, 2]) await cluster.up(i)
  cluster.leader = 1
  t.like(await slot(lane, 'k', 'v'), { kind: 'written' })
})

test('waiting calls are limited in number and in bytes', async (t) => {
  const cluster = await start(t)
  const lane = await laneTo(t, cluster, { maxCalls: 20, maxCallBytes: 10_000 })
  let go = () => {}
  const gate = new Promise<null>((resolve) => (go = () => resolve(null)))
  cluster.fault = () => gate
  const waiting = Array.from({ length: 20 }, (_, i) => lane.set(`k${i}`, bytes('v')))
  await t.throwsAsync(lane.set('k20', bytes('v')), { instanceOf: StorageError, message: /20 requests wait.*limit/ })
  go()
  await Promise.all(waiting)
  const large = lane.set('large', Buffer.alloc(50_000))
  await t.throwsAsync(lane.get('k1'), { instanceOf: StorageError, message: /bytes wait.*limit/ })
  await large
  t.is((await lane.get('large'))?.length, 50_000)
  t.is(cluster.count('SET'), 21)
  await t.notThrowsAsync(Promise.all([lane.get('k1'), lane.get('k2')]))
})

test.serial('a store that was taken for the only copy is never left for another node', async (t) => {
  const cluster = await start(t)
  cluster.leader = 1
  const lane = (await open(t, `redis://${cluster.name(0)}`, { operationMs: 400 })).lane('0')
  await fails(() => lane.get('k'), /MOVED.*name all nodes/)
  t.true(cluster.seen.every(({ node }) => node === 0))
  const told = (await open(t, `redis://${cluster.name(0)}?reads=stale`)).lane('0')
  t.is(await told.get('k'), null)
})

test('only commands that all such stores support are sent, in RESP 2', async (t) => {
  const cluster = await start(t, { password: 'p' })
  const lane = (await open(t, `redis://:p@${cluster.hosts}`)).lane('0')
  await lane.setIfAbsent('k', bytes('v'))
  await lane.set('k', bytes('v'))
  await lane.getMany(['k'])
  await lane.get('k')
  await lane.delete(['k'])
  t.deepEqual([...new Set(cluster.seen.map(({ name }) => name))].sort(), [
    'AUTH',
    'CLUSTER',
    'DEL',
    'GET',
    'MGET',
    'PING',
    'QUARKDB-VERSION',
    'SET',
    'SETNX'
  ])
})

test('credentials: a password with or without a user, and never in a message or URL', async (t) => {
  const alone = await start(t, { password: 's3:cr@t' })
  const both = await start(t, { username: 'seata', password: 's3:cr@t' })
  const secret = encodeURIComponent('s3:cr@t')
  const words = (cluster: StandIn) => cluster.seen.find(({ name }) => name === 'AUTH')!.args.map(String)
  const storage = await open(t, `redis://:${secret}@${alone.hosts}`)
  t.true(await storage.lane('0').setIfAbsent('k', bytes('v')))
  t.deepEqual(words(alone), ['s3:cr@t'])
  t.is(storage.url, `redis://${alone.hosts}`)
  await open(t, `redis://seata:${secret}@${both.hosts}`)
  t.deepEqual(words(both), ['seata', 's3:cr@t'])
  const code = 'SEATA_STORE_OPEN_FAILED'
  const wrong = await t.throwsAsync(open(t, `redis://:wr0ng@${alone.hosts}`), { code, message: /WRONGPASS/ })
  t.notRegex(wrong!.message, /wr0ng/)
  t.is(alone.seen.filter(({ name, args }) => name === 'AUTH' && args[0]!.toString() === 'wr0ng').length, 1)
  await t.throwsAsync(open(t, `redis://${alone.hosts}`), { code, message: /NOAUTH/ })
})

test('TLS: accepted with the right certificate authority, refused without it', async (t) => {
  const tls = createCertificate()
  const directory = mkdtempSync(join(tmpdir(), 'seata-redis-'))
  t.teardown(() => rmSync(directory, { recursive: true }))
  const ca = join(directory, 'ca.pem')
  writeFileSync(ca, tls.cert)
  const cluster = await start(t, { tls })
  cluster.leader = 1
  const lane = (await open(t, `rediss://${cluster.hosts}?ca=${ca}`)).lane('0')
  t.true(await lane.setIfAbsent('k', bytes('v')))
  const strangers = open(t, `rediss://${cluster.hosts}`, { openMs: 1 })
  await t.throwsAsync(strangers, { code: 'SEATA_STORE_OPEN_FAILED', message: /self-signed/ })
})

test('a store opens if one node answers; otherwise the error lists the failure of each node', async (t) => {
  const cluster = await start(t)
  await cluster.down(0)
  cluster.leader = 2
  t.true(await (await laneTo(t, cluster)).setIfAbsent('k', bytes('v')))
  await cluster.stop()
  const code = 'SEATA_STORE_OPEN_FAILED'
  const error = await t.throwsAsync(open(t, `redis://${cluster.hosts}`, { openMs: 1 }), { code })
  for (const i of [0, 1, 2]) t.true(error!.message.includes(`${cluster.name(i)}: connect ECONNREFUSED`))
  const silent = await start(t, { password: 'p' })
  silent.fault = () => ({ line: null })
  const mute = open(t, `redis://:p@${silent.hosts}`, { openMs: 1, connectMs: 50 })
  await t.throwsAsync(mute, { code, message: /no connection within 50 ms/ })
})

test.serial('closing waits for calls in flight, refuses later ones, and closes all connections', async (t) => {
  const cluster = await start(t)
  const storage = await openRedis(`redis://${cluster.hosts}`, PATIENT)
  const lane = storage.lane('0')
  const last = lane.set('k', bytes('v'))
  await storage.close()
  await t.notThrowsAsync(last)
  await t.throwsAsync(lane.get('k'), { instanceOf: StorageError, message: /closed/ })
  const sockets = cluster.nodes.flatMap((node) => [...node.sockets])
  await Promise.all(sockets.map((socket) => new Promise((resolve) => socket.once('close', resolve))))
  const mute = await openRedis(`redis://${cluster.hosts}`, { ...PATIENT, operationMs: 100 })
  cluster.fault = () => ({ line: null })
  const unheard = t.throwsAsync(mute.lane('0').set('k', bytes('v')), { instanceOf: StorageError })
  await mute.close()
  await unheard
})

test('an error about an invalid URL says what is wrong, without secrets', async (t) => {
  for (const [url, why] of [
    ['redis:', /a store is one of.*redis\[s\]:\/\//],
    ['redis://', /the form is/],
    ['redis://h:1/x', /the form is/],
    ['redis://h:1/2', /database 0/],
    ['redis://h:99999', /not HOST:PORT/],
    ['redis://h:1,,i:2', /not HOST:PORT/],
    ['redis://s3cret@h:1', /a password is written/],
    ['redis://u:s3cret@h:x', /not HOST:PORT/],
    ['redis://h:1?read=stale', /not one of the options/],
    ['redis://h:1?reads=fast', /linearizable or stale/],
    ['redis://h:1?connections=0', /from 1 to 64/],
    ['redis://h:1?ca=/x', /rediss/],
    ['rediss://h:1?ca=/nowhere/ca.pem', /ENOENT/]
  ] as const) {
    const error = await t.throwsAsync(openStorage(url), { code: 'SEATA_STORE_OPEN_FAILED', message: why }, url)
    t.notRegex(error!.message, /s3cret/)
  }
})

test('a URL may name database 0, which is the one in use', async (t) => {
  const cluster = await start(t, { nodes: 1 })
  for (const behind of ['', '/', '/0', '/0?reads=stale']) {
    const storage = await open(t, `redis://${cluster.hosts}${behind}`)
    t.true(await storage.lane('0').setIfAbsent(`k${behind}`, bytes('v')))
  }
})
