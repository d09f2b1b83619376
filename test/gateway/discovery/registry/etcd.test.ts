// Registering at etcd. test/kv has the same with a real one.
import test from 'ava'
import { openEtcd } from '../../../../gateway/discovery/registry/etcd.ts'
import { HttpRegistry, open, type Received } from './http-registry.ts'

const decoded = (text: string) => Buffer.from(text, 'base64').toString()

test('writes a key with a lease, keeps it, and writes it again when the lease is gone', async (t) => {
  const leases = new Set<string>()
  let granted = 700
  const txns: Received[] = []
  const server = await HttpRegistry.start(t, (request) => {
    const { path, headers, body } = request
    const { ID = '' } = JSON.parse(body) as { ID?: string }
    if (path === '/v3/auth/authenticate') return { json: { token: 'a.1' } }
    if (headers.authorization !== 'a.1') return 401
    if (path === '/v3/kv/txn') txns.push(request)
    if (path === '/v3/lease/keepalive') return { json: { result: leases.has(ID) ? { ID, TTL: '10' } : { ID } } }
    if (path === '/v3/lease/revoke') leases.delete(ID)
    if (path !== '/v3/lease/grant') return { json: {} }
    leases.add(String(++granted))
    return { json: { ID: String(granted), TTL: '10' } }
  })
  const registry = open(`etcd://root:p%2Fw@127.0.0.1:${server.port}?cluster=c1`, openEtcd)
  await registry.keep()
  const txn = JSON.parse(txns[0]!.body)
  const put = txn.failure[0].requestPut
  t.deepEqual(
    [decoded(put.key), decoded(put.value), put.lease],
    ['registry-seata-c1-10.0.0.21:8091', '10.0.0.21:8091', '701']
  )
  t.deepEqual(txn.compare, [{ key: put.key, target: 'LEASE', lease: '701' }], 'it is written only if it is not there')
  await registry.keep()
  t.deepEqual([...leases], ['701'])
  leases.clear()
  await registry.keep()
  t.deepEqual([...leases], ['702'])
  await registry.remove()
  t.is(leases.size, 0)
})

test('logs in again when etcd refuses the token because its users have changed', async (t) => {
  let revision = 1
  const server = await HttpRegistry.start(t, ({ path, headers }) => {
    if (path === '/v3/auth/authenticate') return { json: { token: `r${revision}` } }
    if (headers.authorization === `r${revision}`) return { json: { ID: '1', result: { TTL: '10' } } }
    return { status: 400, json: { message: 'etcdserver: revision of auth store is old', code: 3 } }
  })
  const registry = open(`etcd://root:secret@127.0.0.1:${server.port}`, openEtcd)
  await registry.keep()
  revision++
  await t.notThrowsAsync(() => registry.keep())
})

test('two gateways with one address do not take the key from each other again and again', async (t) => {
  let owner = '0'
  let writes = 0
  let lastLease = 0
  const server = await HttpRegistry.start(t, ({ path, body }) => {
    const { ID, compare, failure } = JSON.parse(body)
    if (path === '/v3/lease/grant') return { json: { ID: String(++lastLease) } }
    if (path === '/v3/lease/revoke' && owner === ID) owner = '0'
    if (path !== '/v3/kv/txn') return { json: { result: { TTL: '10' } } }
    const [{ target, lease }] = compare
    if (target === 'LEASE' ? owner !== lease : owner === '0') {
      owner = failure[0].requestPut.lease
      writes++
    }
    return { json: {} }
  })
  const [first, second] = [0, 1].map(() => open(`etcd://127.0.0.1:${server.port}`, openEtcd))
  for (const registry of [first, second, first, second, first]) await registry!.keep()
  t.is(owner, '2', 'the second may be the first one after a restart')
  t.is(writes, 2)
  await second!.remove()
  await first!.keep()
  t.is(owner, '1')
})
