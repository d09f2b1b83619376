// With channel_binding=require, a server that does not bind SCRAM to its connection gets no password and no statement.
import { once } from 'node:events'
import { type AddressInfo, createServer } from 'node:net'
import test from 'ava'
import { withPool } from '../../../../plugin/commands/common/app-database.ts'
import { withConnection } from '../../../../tc-core/storage/sql/sql.ts'
import { parseSqlUrl } from '../../../../tc-core/storage/sql/url.ts'

function request(code: number, rest = ''): Buffer {
  return Buffer.concat([Buffer.of(0x52, 0, 0, 0, 8 + rest.length, 0, 0, 0, code), Buffer.from(rest)])
}

const REQUESTS = {
  'the password in clear text': request(3),
  'its MD5 hash': request(5, 'salt'),
  'SCRAM without binding': request(10, 'SCRAM-SHA-256\0\0'),
  'no login at all': Buffer.concat([request(0), Buffer.of(0x5a, 0, 0, 0, 5, 0x49)])
}

for (const [what, bytes] of Object.entries(REQUESTS))
  test(`a server that wants ${what} is refused, by the store and by commands`, async (t) => {
    const received: Promise<unknown[]>[] = []
    const server = createServer((socket) =>
      socket.once('data', () => {
        received.push(socket.toArray().catch(() => []))
        socket.write(bytes)
      })
    )
    t.teardown(() => server.close())
    await once(server.listen(0, '127.0.0.1'), 'listening')
    const url = `postgres://a:hunter2@127.0.0.1:${(server.address() as AddressInfo).port}/c?sslmode=disable&channel_binding=require`
    const message = /channel_binding=require, but the server/
    await t.throwsAsync(
      withConnection('postgres', url, (connection) => connection.settings()),
      { message }
    )
    await t.throwsAsync(
      withPool(url, (pool) => pool.query('SELECT 1')),
      { message }
    )
    t.deepEqual(await Promise.all(received), [[], []])
  })

test('a server with a wrong proof gets no statement', async (t) => {
  const { promise: received, resolve } = Promise.withResolvers<string>()
  const server = createServer((socket) =>
    socket.once('data', () => {
      socket.on('error', () => {}).on('close', () => resolve(''))
      socket.on('data', (bytes) => {
        resolve(String(bytes))
        socket.destroy()
      })
      socket.write(Buffer.concat([request(12, 'v=AAAA'), REQUESTS['no login at all']]))
    })
  )
  t.teardown(() => server.close())
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const url = `postgres://a:hunter2@127.0.0.1:${(server.address() as AddressInfo).port}/c?sslmode=disable&channel_binding=require`
  await t.throwsAsync(withPool(url, (pool) => pool.query('SELECT 1')))
  t.is(await received, '')
})

test('a parameter that protects a connection works or is refused', (t) => {
  const parse = (query: string, scheme = 'postgres', env = {}) => parseSqlUrl(`${scheme}://a@b/c?${query}`, 1, env)
  for (const name of [
    'require_auth',
    'requirepeer',
    'krbsrvname',
    'authenticationPlugins',
    'trustStore',
    'serverRSAPublicKeyFile',
    'restrictedAuth',
    'gssencmode'
  ])
    t.throws(() => parse(`${name}=require`), { message: /is not supported/ }, name)
  t.throws(() => parse('channel_binding=requir'), { message: /must be require/ })
  t.throws(() => parse('channel_binding=require', 'mysql'), { message: /is for PostgreSQL/ })
  t.like(parse('channelBinding=require&gssencmode=disable'), { channelBinding: 'require' })
  t.like(parse('', 'postgres', { PGCHANNELBINDING: 'require' }), { channelBinding: 'require' })
  t.like(parse('tlsVersions=TLSv1.3', 'mysql'), { minTls: { minVersion: 'TLSv1.3' } })
})
