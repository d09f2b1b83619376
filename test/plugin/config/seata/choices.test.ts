// Settings of Seata's server that take one of a few words.
import test from 'ava'
import { AS_YAML, read, readText } from './read.ts'

test('an unknown word prevents the start, and the error lists the known ones', (t) => {
  for (const [key, word, known] of [
    ['store.mode', 'mysql', 'file, db, redis, raft'],
    ['store.session.mode', 'database', 'file, db'],
    ['store.lock.mode', 'rediss', 'file, db'],
    ['registry.type', 'nacos,zookeeper', 'file, raft, nacos'],
    ['config.type', 'nacso', 'file, nacos']
  ]) {
    const message = new RegExp(`^${key} in .* is "${word}", but must be one of ${known}`)
    t.throws(() => readText(t, `${key}=${word}`), { code: 'SEATA_OPTION_INVALID', message })
  }
  for (const command of ['start', 'node'] as const)
    t.throws(() => read([], command, { SEATA_STORE_MODE: 'mysql' }), { message: /^SEATA_STORE_MODE .* must be one of/ })
})

test('it is only a warning for a switch, or if one of our options overrides the setting', (t) => {
  for (const key of [
    'store.mode',
    'spring.main.web-application-type',
    'server.ratelimit.enable',
    'server.applicationDataLimitCheck',
    'server.raft.multiRaftEnabled',
    'server.ssl.enabled'
  ]) {
    const { warnings } = readText(t, `${key}=ture`, { args: ['--kv', 'memory:'] })
    t.regex(warnings.join('\n'), new RegExp(`^${key} in .* is "ture", but must be one of`, 'm'))
  }
})

test("words may have any case, and switches have YAML's spellings", (t) => {
  const text = 'seata: { store.mode: FILE, server.ratelimit: { enable: yes, bucketTokenNumPerSecond: 5 } }'
  t.like(readText(t, text, AS_YAML).config, { beginRate: 5 })
})
