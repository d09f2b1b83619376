// A store that is fast enough for calls must also be fast enough for a new connection.
import { once } from 'node:events'
import { type AddressInfo, connect, createServer } from 'node:net'
import test, { type ExecutionContext } from 'ava'
import { openStorage } from '../../tc-core/storage/open.ts'
import { eventually } from '../support/eventually.ts'
import { longTest } from '../support/long-test.ts'
import { SqlServer } from '../support/sql-server.ts'
import { EtcdServers } from './etcd.ts'
import { movingAddress } from './failing-over.ts'
import { RedisServer } from './redis-server.ts'

/** Resolves with a port at which all answers of `target` come late. */
async function slowRoute(t: ExecutionContext, target: number, ms: number): Promise<number> {
  const server = createServer({ noDelay: true }, (near) => {
    const far = connect({ host: '127.0.0.1', port: target, noDelay: true }).on('error', () => near.destroy())
    near.on('error', () => {}).on('close', () => far.destroy())
    near.pipe(far).on('data', (bytes) => setTimeout(() => near.write(bytes), ms))
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  t.teardown(() => void server.close())
  return (server.address() as AddressInfo).port
}

async function recovers(t: ExecutionContext, url: string, ms: number): Promise<void> {
  const port = Number(new URL(url).port)
  const address = await movingAddress(t, port)
  const storage = await openStorage(url.replace(`:${port}`, `:${address.port}`))
  t.teardown(() => storage.close())
  const append = () => storage.lane('0').setIfAbsent('a', Buffer.of(1)).catch(String)
  await eventually(async () => (await append()) === false, 'the write')
  address.moveTo(await slowRoute(t, port, ms))
  await t.notThrowsAsync(eventually(async () => (await append()) === false, 'the repeated write'))
}

longTest('etcd is reconnected although its answers take 600 ms', async (t) => {
  const etcd = await EtcdServers.start(1)
  t.teardown(() => etcd.stop())
  await recovers(t, etcd.url, 600)
})

longTest('Redis is reconnected although its answers take 600 ms', async (t) => {
  const redis = await RedisServer.start(['--requirepass', 'secret'])
  t.teardown(() => redis.end())
  await recovers(t, `redis://:secret@127.0.0.1:${redis.port}`, 600)
})

test('MariaDB is reconnected although its answers take 800 ms', async (t) => {
  await recovers(t, await (await SqlServer.start(t, 'MariaDB')).createDatabase(), 800)
})
