// Bad options get an error that names them.
import test from 'ava'
import { createClient } from '../../../../plugin/client/index.ts'
import { scripted } from '../scripted-server.ts'

const code = 'SEATA_OPTION_INVALID'
const BAD_CLIENTS: [object, RegExp][] = [
  [{ applicationId: undefined }, /^applicationId must be a name/],
  [{ applicationId: 'a:b' }, /^applicationId must be/],
  [{ transactionGroup: 'a\nb' }, /^transactionGroup must be/],
  [{ servers: undefined }, /^servers or registry must be given/],
  ...[[], 'host:1', ['host'], ['host:0'], ['host:70000'], ['a:1;b:2'], ['http://host:1'], [1]].map(
    (servers): [object, RegExp] => [{ servers }, /^servers must be a list of one or more host:port/]
  ),
  [{ registry: { raft: ['host:1'] } }, /^servers must be left out/],
  [{ servers: undefined, registry: { nacos: [] } }, /^nacos is unknown in registry/],
  [{ servers: undefined, registry: { raft: ['http://me:secret@host'] } }, /^registry.raft must be [^@]*$/],
  [{ servers: undefined, registry: { raft: ['host:1'], username: 'me' } }, /given together/],
  [{ accessKey: 'key' }, /^accessKey and secretKey must be given together/],
  [{ tls: 'yes' }, /^tls must be/],
  [{ tls: { cert: 'nonsense' } }, /^tls cannot be used/],
  ...[0, -1, 1.5, '5', Number.NaN, 2 ** 31].map((ms): [object, RegExp] => [{ requestTimeout: ms }, /^requestTimeout/]),
  [{ logger: {} }, /^logger must be/],
  [{ failFast: 'no' }, /^failFast must be/],
  [{ sever: [] }, /^sever is unknown in the options: use applicationId, servers/]
]

test('of a client', async (t) => {
  const { server } = await scripted(t)
  for (const [options, message] of BAD_CLIENTS)
    await t.throwsAsync(createClient({ applicationId: 'a', servers: [server.address], ...options }), { code, message })
  await t.throwsAsync(createClient(undefined as never), { code })
})

test('of a transaction', async (t) => {
  const { api, server } = await scripted(t)
  const bad = [{ name: '' }, { name: 'n'.repeat(129) }, { timeout: 0 }, { timeout: '1s' }, { propagation: 'REQUIRED' }]
  for (const options of [...bad, { signal: {} }, { timeOut: 1 }]) {
    const message = new RegExp(`^${Object.keys(options)} `)
    await t.throwsAsync(
      api.transaction(options as never, () => t.fail()),
      { code, message }
    )
  }
  await t.throwsAsync(api.transaction((() => {}) as never, undefined as never), { code })
  await t.throwsAsync(api.transaction({}, undefined as never), { code })
  t.deepEqual(server.names, [])
})
