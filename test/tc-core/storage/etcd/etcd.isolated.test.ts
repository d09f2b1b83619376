// The etcd engine against fake members: which member it uses, when it gives up, and what it repeats or never repeats.
import { createServer, connect as dial, type Socket } from 'node:net'
import * as nodeTls from 'node:tls'
import { ServerCredentials, status } from '@grpc/grpc-js'
import test, { type ExecutionContext } from 'ava'
import { StorageError, ValueTooLarge } from '../../../../tc-core/storage/common/port.ts'
import { CHECKS } from '../../../../tc-core/storage/conformance.ts'
import { readEtcdUrl } from '../../../../tc-core/storage/etcd/address.ts'
import { openEtcd } from '../../../../tc-core/storage/etcd/etcd.ts'
import { openStorage } from '../../../../tc-core/storage/open.ts'
import { createCertificate } from '../../../plugin/security/tls/certificates.ts'
import { TestClock } from '../../../support/clock.ts'
import { eventually } from '../../../support/eventually.ts'
import { replaceGlobalClock } from '../../../support/global-clock.ts'
import { cluster, type Fate, holding, open, reached, StandIn, StandInData } from './server.ts'

// The engine gives a member a second to answer. On this clock, a busy machine makes no member late.
const clock = TestClock.automatic(5)
test.after.always(replaceGlobalClock(clock))

/** Fails the calls of the member that gets the first one; the others answer. */
function firstAskedIs(data: StandInData, fate: Fate): void {
  let bad: StandIn | null = null
  data.fate = (call) => {
    if (call.method === 'Status') return null
    bad ??= call.server
    return call.server === bad ? fate : null
  }
}

/** A TCP proxy that counts its connections. It leads to a port, or to nothing that ever answers. */
async function door(t: ExecutionContext, port?: number) {
  const inside = new Set<Socket>()
  let opened = 0
  const server = createServer((socket) => {
    opened++
    inside.add(socket)
    socket.on('close', () => inside.delete(socket)).on('error', () => {})
    if (port === undefined) socket.resume()
    else socket.pipe(dial(port, '127.0.0.1').on('error', () => {})).pipe(socket)
  })
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
  t.teardown(() => {
    for (const socket of inside) socket.destroy()
    server.close()
  })
  const { port: own } = server.address() as { port: number }
  return { address: `127.0.0.1:${own}`, inside, opened: () => opened }
}

const bytes = (text: string) => Buffer.from(text)
const failure = { instanceOf: StorageError }

for (const check of CHECKS) {
  test.serial(`the conformance suite on fake members: ${check.name}`, async (t) => {
    const { url } = await cluster(t, 1)
    await t.notThrowsAsync(
      check.run(
        () => open(t, url),
        (name) => name
      )
    )
  })
}

for (const fate of [{ code: status.UNAVAILABLE }, 'silent'] as const) {
  const what = fate === 'silent' ? 'is silent' : 'says UNAVAILABLE'
  test.serial(
    `a member that ${what} is replaced: a read is repeated at another one, within its time limit`,
    async (t) => {
      const { data, url } = await cluster(t, 2)
      data.values.set('k', bytes('v'))
      const lane = (await open(t, url)).lane('0')
      firstAskedIs(data, fate)
      const began = clock.steady()
      t.deepEqual(await lane.get('k'), bytes('v'))
      t.deepEqual(await lane.getMany(['k', 'l']), [bytes('v'), null])
      t.true(clock.steady() - began < 2000)
      const [first, second, third] = data.calls.map(({ server }) => server)
      t.not(first, second)
      t.is(second, third)
    }
  )

  test.serial(
    `a member that ${what} is replaced: a write is not repeated, and the next one goes to another member`,
    async (t) => {
      const { data, url } = await cluster(t, 2)
      const lane = (await open(t, url)).lane('0')
      firstAskedIs(data, fate)
      const began = clock.steady()
      await t.throwsAsync(lane.setIfAbsent('k', bytes('v')), failure)
      t.true(clock.steady() - began < 1500)
      t.is(data.calls.length, 1)
      t.true(await lane.setIfAbsent('k', bytes('v')))
      t.not(data.calls[0]!.server, data.calls[1]!.server)
    }
  )
}

test.serial('calls in flight to a replaced member still get their answers', async (t) => {
  const { data, url } = await cluster(t, 2)
  const storage = await open(t, url)
  const gate = holding(data, ({ keys }) => keys[0] === 'slow')
  const slow = storage.lane('0').setIfAbsent('slow', bytes('v'))
  await reached(data, 1)
  const { fate } = data
  data.fate = (call) => (call.keys[0] === 'bad' ? { code: status.UNAVAILABLE } : fate(call))
  await t.throwsAsync(storage.lane('1').set('bad', bytes('v')), failure)
  gate.end()
  t.true(await slow)
})

test.serial('a write whose answer is lost rejects, although it was executed, and is not repeated', async (t) => {
  const { data, url } = await cluster(t, 2)
  const lane = (await open(t, url)).lane('0')
  firstAskedIs(data, 'lost')
  await t.throwsAsync(lane.setIfAbsent('k', bytes('mine')), { ...failure, message: /the answer is lost/ })
  t.is(data.calls.length, 1)
  t.false(await lane.setIfAbsent('k', bytes('mine')))
  t.deepEqual(await lane.get('k'), bytes('mine'))
})

test.serial('members that refuse the connection are skipped before anything is sent', async (t) => {
  const { data, url } = await cluster(t, 1)
  const lane = (await open(t, url.replace('//', '//127.0.0.1:1,127.0.0.1:2,'))).lane('0')
  t.true(await lane.setIfAbsent('k', bytes('v')))
  t.is(data.calls.length, 1)
})

test.serial('when no member answers, every call rejects within its time limit', async (t) => {
  const { data, url } = await cluster(t, 3)
  const lane = (await open(t, url)).lane('0')
  data.fate = () => 'silent'
  const began = clock.steady()
  const calls = [lane.get('a'), lane.set('b', bytes('b')), lane.setIfAbsent('c', bytes('c')), lane.get('d')]
  for (const call of calls) await t.throwsAsync(call, { ...failure, message: /^etcd .*(no answer|in time|no time)/ })
  t.true(clock.steady() - began < 2500)
})

test.serial(
  'a write waits for all earlier calls of its lane and delays later ones; other lanes continue',
  async (t) => {
    const { data, url } = await cluster(t, 1)
    const storage = await open(t, url)
    const [lane, other] = [storage.lane('0'), storage.lane('1')]
    const gate = holding(data, ({ keys }) => keys[0] !== 'other')
    const sent = () => data.calls.map(({ keys }) => keys[0])
    const all = [lane.get('r1'), lane.get('r2'), lane.set('w1', bytes('1')), lane.set('w2', bytes('2')), lane.get('r3')]
    await reached(data, 2)
    await other.set('other', bytes('o'))
    t.deepEqual(sent().slice(0, 2).sort(), ['r1', 'r2'])
    t.is(sent()[2], 'other')
    for (const [count, key] of [
      [4, 'w1'],
      [5, 'w2'],
      [6, 'r3']
    ] as const) {
      gate.letGo()
      await reached(data, count)
      await other.set('other', bytes('o'))
      data.calls.pop()
      t.is(sent().length, count)
      t.is(sent().at(-1), key)
    }
    gate.letGo()
    await Promise.all(all)
  }
)

test.serial(
  "a value above our limit is refused at once, and one above this etcd's own limit is distinguished from an outage",
  async (t) => {
    const { data, url } = await cluster(t, 1)
    const lane = (await open(t, url)).lane('0')
    for (const write of ['set', 'setIfAbsent'] as const) {
      await t.throwsAsync(lane[write]('k', Buffer.alloc(1572864)), {
        instanceOf: ValueTooLarge,
        message: /1572864 bytes/
      })
    }
    t.is(data.calls.length, 0)
    for (const [code, text] of [
      [status.INVALID_ARGUMENT, 'etcdserver: request is too large'],
      [status.RESOURCE_EXHAUSTED, 'grpc: received message larger than max (1048600 vs. 589824)']
    ] as const) {
      data.fate = ({ method }) => (method === 'Txn' ? { code, text } : null)
      await t.throwsAsync(lane.setIfAbsent('k', bytes('v')), {
        instanceOf: ValueTooLarge,
        message: /--max-request-bytes/
      })
    }
    data.fate = () => ({ code: status.RESOURCE_EXHAUSTED, text: 'etcdserver: too many requests' })
    t.false((await t.throwsAsync(lane.setIfAbsent('k', bytes('v')), failure)) instanceof ValueTooLarge)
  }
)

test.serial('a write that a learner refused is repeated at another member, because it had no effect', async (t) => {
  const { data, url } = await cluster(t, 2)
  const lane = (await open(t, url)).lane('0')
  firstAskedIs(data, { code: status.FAILED_PRECONDITION, text: 'etcdserver: rpc not supported for learner' })
  t.true(await lane.setIfAbsent('k', bytes('v')))
  t.deepEqual(await lane.get('k'), bytes('v'))
  t.is(data.calls.length, 3)
})

test.serial('the number of waiting calls is limited: one more is refused, the others are executed', async (t) => {
  const { data, url } = await cluster(t, 1)
  const storage = await open(t, url)
  const gate = holding(data)
  // Writes share requests, so that a busy machine executes them all within their time limit.
  const calls = Array.from({ length: 1024 }, (_, i) => storage.lane(`${i % 8}`).setIfAbsent(`${i}`, bytes('v')))
  await t.throwsAsync(storage.lane('x').get('k'), { ...failure, message: /1024 calls wait/ })
  gate.end()
  await t.notThrowsAsync(Promise.all(calls))
  await t.notThrowsAsync(storage.lane('x').get('0'))
})

test.serial('reads and deletes of many keys are split into requests that etcd accepts', async (t) => {
  const { data, url } = await cluster(t, 1)
  const lane = (await open(t, url)).lane('0')
  const keys = Array.from({ length: 300 }, (_, i) => `k${i}`)
  for (const key of keys) data.values.set(key, bytes(key))
  t.deepEqual(await lane.getMany(keys), keys.map(bytes))
  await lane.delete(keys)
  t.is(data.values.size, 0)
  t.true(data.calls.every((call) => call.keys.length <= 128))
})

test.serial('invalid answers and errors of etcd become StorageErrors with a readable message', async (t) => {
  const { data, url } = await cluster(t, 1)
  const lane = (await open(t, url)).lane('0')
  const say = (code: number, text: string) => (data.fate = (call) => (call.method === 'Status' ? null : { code, text }))
  for (const [code, text, words] of [
    [status.RESOURCE_EXHAUSTED, 'etcdserver: mvcc: database space exceeded', /its database is full: compact/],
    [status.INVALID_ARGUMENT, 'etcdserver: request is too large', /--max-request-bytes/],
    [status.INVALID_ARGUMENT, 'etcdserver: user name is empty', /requires a user and a password/],
    [status.PERMISSION_DENIED, 'etcdserver: permission denied', /it needs a role/],
    [status.OUT_OF_RANGE, 'something else', /127.0.0.1:\d+: something else/]
  ] as const) {
    say(code, text)
    await t.throwsAsync(lane.get('k'), { ...failure, message: words })
  }
  data.fate = (call) => (call.method === 'Status' ? null : 'garbage')
  await t.throwsAsync(lane.get('k'), failure)
})

test.serial(
  'user and password: every call has a token, a refused one is renewed once, and no message contains a secret',
  async (t) => {
    const { data, url } = await cluster(t, 2, 'us%40r:p%2Fw:d@')
    const storage = await open(t, url)
    const lane = storage.lane('0')
    t.true(await lane.setIfAbsent('k', bytes('v')))
    t.is(data.calls.at(-1)!.token, 'us@r/p/w:d')
    t.false(/us|p%2F|d@/.test(storage.url))
    let refusals = 1
    data.fate = ({ method }) =>
      method === 'Txn' && refusals-- > 0 ? { code: status.UNAUTHENTICATED, text: 'invalid auth token' } : null
    t.true(await lane.setIfAbsent('l', bytes('v')))
    t.is(data.calls.filter(({ method }) => method === 'Authenticate').length, 2)
    refusals = 9
    await t.throwsAsync(lane.setIfAbsent('m', bytes('v')), { ...failure, message: /invalid auth token/ })
    data.fate = ({ method }) =>
      method === 'Authenticate' ? { code: status.INVALID_ARGUMENT, text: 'invalid user ID or password' } : null
    const error = await t.throwsAsync(openEtcd(url), {
      code: 'SEATA_STORE_OPEN_FAILED',
      message: /wrong user or password/
    })
    t.false(/p%2F|p\/w/.test(error!.message))
  }
)

test.serial('URLs are parsed, and an error about an invalid one contains no secrets', async (t) => {
  t.like(readEtcdUrl('etcds://h,[::1]:1,10.0.0.1:2379'), { members: ['h:2379', '[::1]:1', '10.0.0.1:2379'], tls: {} })
  t.deepEqual(readEtcdUrl('etcd://u:p@h:1').login, { name: 'u', password: 'p' })
  for (const url of ['etcd://', 'etcd:h:1', 'etcd://s3cret@h:1', 'etcd://u:s3cret@h:x', 'ectd://u:s3cret@h:1']) {
    const error = await t.throwsAsync(openStorage(url), { code: 'SEATA_STORE_OPEN_FAILED' }, url)
    t.false(error!.message.includes('s3cret'), url)
  }
  for (const [url, message] of [
    ['etcd://h:1?ca=ca.pem', /ca is for etcds/],
    ['etcds://h:1?cert=cert.pem', /cert and key belong together/],
    ['etcds://h:1?ca=/nowhere.pem', /ENOENT/],
    ['etcds://h:1?pool=3', /pool is not one of the options/],
    ['etcd://h:1?cluster=x', /cluster has to be the id/]
  ] as const)
    await t.throwsAsync(openStorage(url), { code: 'SEATA_STORE_OPEN_FAILED', message })
})

test.serial('closing waits for calls in flight, and later calls are refused', async (t) => {
  const { data, url } = await cluster(t, 1)
  const storage = await openEtcd(url)
  const gate = holding(data)
  const call = storage.lane('0').setIfAbsent('k', bytes('v'))
  const closed = storage.close()
  await t.throwsAsync(storage.lane('1').get('k'), { ...failure, message: /closed/ })
  await reached(data, 1)
  gate.end()
  await closed
  t.true(await call)
  await storage.close()
})

test.serial('only the connection to the chosen member stays open, and closing ends it', async (t) => {
  const { members } = await cluster(t, 1)
  const [silent, good] = [await door(t), await door(t, members[0]!.port)]
  const storage = await openEtcd(`etcd://${silent.address},${good.address}`)
  await eventually(() => silent.opened() > 0 && silent.inside.size === 0)
  t.is(good.inside.size, 1)
  t.true(await storage.lane('0').setIfAbsent('k', bytes('v')))
  await storage.close()
  await eventually(() => good.inside.size === 0)
})

test.serial('etcds uses TLS: an untrusted certificate is refused, a trusted one is accepted', async (t) => {
  const { key, cert } = createCertificate()
  const pair = { private_key: Buffer.from(key), cert_chain: Buffer.from(cert) }
  const member = await StandIn.start(t, new StandInData(), ServerCredentials.createSsl(null, [pair]))
  const url = `etcds://localhost:${member.port}`
  await t.throwsAsync(openEtcd(url), { code: 'SEATA_STORE_OPEN_FAILED', message: /self-signed certificate/ })
  const roots = nodeTls.getCACertificates('default')
  nodeTls.setDefaultCACertificates([...roots, cert])
  t.teardown(() => nodeTls.setDefaultCACertificates(roots))
  t.true(await (await open(t, url)).lane('0').setIfAbsent('k', bytes('v')))
})

test.serial('a member that is silent at the login is asked again while the store is opened', async (t) => {
  const { data, url } = await cluster(t, 1, 'u:p@')
  let logins = 0
  data.fate = ({ method }) => (method === 'Authenticate' && ++logins === 1 ? 'silent' : null)
  const storage = await openEtcd(url)
  t.true(await storage.lane('0').setIfAbsent('k', bytes('v')))
  await storage.close()
})

test.serial('a store that does not answer is not opened', async (t) => {
  const began = clock.steady()
  const refused = { code: 'SEATA_STORE_OPEN_FAILED', message: /ECONNREFUSED/ }
  await t.throwsAsync(openStorage('etcd://127.0.0.1:1'), refused)
  t.true(clock.steady() - began < 8000)
})
