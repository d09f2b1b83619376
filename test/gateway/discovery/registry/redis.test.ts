// Registering at Redis. test/kv has the same with a real one.

import test from 'ava'
import { openRedis } from '../../../../gateway/discovery/registry/redis.ts'
import type { TestContext } from '../../../support/context.ts'
import { StandIn } from '../../../tc-core/storage/redis/stand-in.ts'
import { ENTRY, open } from './http-registry.ts'

async function start(t: TestContext) {
  const redis = await StandIn.start({ nodes: 1, password: 'p@ss/w:rd' })
  t.teardown(() => redis.stop())
  redis.fault = ({ name }) =>
    name === 'HKEYS' ? { line: '*0' } : /^(PUBLISH|SELECT|HSET|HDEL)$/.test(name) ? { line: ':0' } : null
  const url = `redis://:p%40ss%2Fw:rd@${redis.name(0)}`
  /** The commands since the last call, without the login and those on the hash. */
  const take = () => {
    const commands = redis.seen.splice(0).filter(({ name }) => !/^(AUTH|H)/.test(name))
    return commands.map(({ name, args }) => [name, ...args].join(' '))
  }
  return { redis, url, take }
}

test('writes a key that expires, and tells clients when the gateway comes and goes', async (t) => {
  const { url, take } = await start(t)
  const registry = open(`${url}/3?cluster=c1`, openRedis)
  const key = 'registry.redis.c1_10.0.0.21:8091'
  const set = `SET ${key} fastify-seata EX 5`
  await registry.keep()
  t.deepEqual(take(), ['SELECT 3', set, 'PUBLISH registry.redis.c1 10.0.0.21:8091-register'])
  await registry.keep()
  t.deepEqual(take(), [set])
  await registry.remove()
  t.deepEqual(take(), [`DEL ${key}`, 'PUBLISH registry.redis.c1 10.0.0.21:8091-unregister'])
})

test('a host name with a dash is not announced, because clients would read half of it', async (t) => {
  const { url, take } = await start(t)
  const registry = open(url, openRedis, { ...ENTRY, transaction: { host: 'seata-0.seata', port: 8091 } })
  await registry.keep()
  await registry.remove()
  const key = 'registry.redis.default_seata-0.seata:8091'
  t.deepEqual(take(), [`SET ${key} fastify-seata EX 5`, `DEL ${key}`])
})

test('connects again after a lost connection, and says when the password is wrong', async (t) => {
  const { redis, url } = await start(t)
  const registry = open(url, openRedis)
  await registry.keep()
  await redis.down(0)
  await t.throwsAsync(() => registry.keep())
  redis.values.clear()
  await redis.up(0)
  await registry.keep()
  t.is(redis.values.size, 1)
  await registry.remove()
  const stranger = open(url.replace('p%40', 'x'), openRedis)
  await t.throwsAsync(() => stranger.keep(), { message: /WRONGPASS/ })
})
