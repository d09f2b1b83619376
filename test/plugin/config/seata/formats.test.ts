// Files as people really save them: encodings, line ends, comments, quotes, keys in several forms, several documents and files.
// biome-ignore-all lint/suspicious/noTemplateCurlyInString: they are placeholders of Spring
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import test from 'ava'
import { readArguments } from '../../../../plugin/commands/common/arguments.ts'
import { parseHocon } from '../../../../plugin/config/files/hocon.ts'
import { temporaryDirectory } from '../../../support/directory.ts'
import { slowTest } from '../../../support/slow-test.ts'
import { readText } from './read.ts'

const YAML = `# 事务
seata:
  store:
    mode: file   # or db
  server:
    service-port: 8191
    undo: { log-save-days: '9' }
`
const PROPERTIES = `# 事务
store.mode=file
server.service-port : 8191
server.undo.logSaveDays = 9
`
const HOCON = `# 事务
store { mode = "file" } # or db
server {
\tservicePort = 8191
\tundo.logSaveDays = "9"
}
`

const utf16be = (text: string) => Buffer.from(text, 'utf16le').swap16()
const ENCODINGS: Readonly<Record<string, (text: string) => string | Buffer>> = {
  'UTF-8': (text) => text,
  'UTF-8 with a mark': (text) => `\ufeff${text}`,
  'UTF-16 of PowerShell': (text) => Buffer.from(`\ufeff${text.replaceAll('\n', '\r\n')}`, 'utf16le'),
  'UTF-16 without a mark': (text) => Buffer.from(text.replace(/^.*\n/, ''), 'utf16le'),
  'UTF-16, the other way round': (text) => utf16be(`\ufeff${text}`),
  'a code page, in a comment': (text) => Buffer.from(text.replace('事务', 'für'), 'latin1'),
  'line ends of Windows': (text) => text.replaceAll('\n', '\r\n'),
  'line ends of old Macs': (text) => text.replaceAll('\n', '\r'),
  'spaces from a web page': (text) => text.replaceAll(' ', '\u00a0'),
  'no line end at the end': (text) => text.trimEnd(),
  'empty lines and spaces': (text) => `\n\n${text.replaceAll('\n', '  \n\n')}`
}

slowTest('a file means the same in every format and encoding', (t) => {
  for (const [format, text] of Object.entries({ YAML, PROPERTIES, HOCON })) {
    for (const [encoding, encoded] of Object.entries(ENCODINGS)) {
      const { config, warnings } = readText(t, encoded(text))
      t.like(config, { port: 8191, httpPort: 7191, undoLogSaveDays: 9 }, `${format}, ${encoding}`)
      t.is(warnings.length, 1, `${format}, ${encoding}: ${warnings.join()}`)
    }
  }
})

test('keys match in every spelling, nested and flat', (t) => {
  const spellings = [
    'seata.server.undo.log-save-days: 9',
    'seata.server.undo.logSaveDays: 9',
    'SEATA.SERVER.UNDO.LOG_SAVE_DAYS: 9',
    'seata:\n  server.undo.log_save_days: 9',
    'server:\n  undo:\n    logsavedays: 9',
    '"seata.server":\n  "undo":\n    "logSaveDays": "9"',
    'seata.store.mode: file\nseata:\n  server:\n    undo:\n      log-save-days: 9',
    '{"seata": {"server": {"undo": {"logSaveDays": 9}}}}',
    'x: &undo\n  log-save-days: 9\nseata:\n  server:\n    undo:\n      <<: *undo'
  ]
  for (const text of spellings) t.is(readText(t, text).config.undoLogSaveDays, 9, text)
})

test('of a key that is there twice, the last value counts, with a warning if they differ', (t) => {
  const { config, warnings } = readText(
    t,
    'server.undo.logSaveDays=8\nstore.mode=file\nserver.undo.log-save-days=9\nstore.mode=file'
  )
  t.is(config.undoLogSaveDays, 9)
  t.regex(warnings.join('\n'), /^server\.undo\.log-save-days is in \S+ twice, and the last value counts\nonly/)
  t.throws(() => readText(t, 'seata:\n  store: {}\n  store: {}'), { message: /Map keys must be unique/ })
})

test('quotes around a value do not matter', (t) => {
  const text =
    'server.recovery.committingRetryPeriod="2000"\nserver.recovery.rollbackingRetryPeriod=\'3s\'\nstore.mode="db"'
  const { config, warnings } = readText(t, text)
  t.is(config.retryPeriod, 2000)
  t.regex(warnings.join(), /store\.mode is db/)
})

test('values keep their special characters', (t) => {
  const text =
    'registry.type=nacos\nregistry.nacos.serverAddr=n:1\nregistry.nacos.username=u\nregistry.nacos.password=a=b:c#d!\\u0041'
  t.regex(readText(t, text).config.registry as string, /^nacos:\/\/u:a%3Db%3Ac%23d!A@n:1/)
  const yaml = 'registry: { type: nacos, nacos: { server-addr: "n:1", username: u, password: "a=b: #c" } }'
  t.regex(readText(t, yaml).config.registry as string, /^nacos:\/\/u:a%3Db%3A%20%23c@n:1/)
})

test('our own options work in every format, and beside settings of Seata, which they override', (t) => {
  for (const text of ['port=1234\nkv=memory:', 'port = 1234\nkv = "memory:"\nlimits { }', 'port: 1234\nkv: "memory:"'])
    t.like(readText(t, text.replace('\nlimits { }', '')).config, { port: 1234, kv: 'memory:' }, text)
  const mixed =
    'kv: etcd://a:1\nregistry: "nacos://n:1"\nseata:\n  port: 1234\n  server: { service-port: 1 }\n  store: { file: { dir: x } }'
  t.like(readText(t, mixed).config, { port: 1234, kv: 'etcd://a:1', registry: 'nacos://n:1' })
  t.is(readText(t, mixed, { args: ['--port', '5'], env: { SEATA_KV: 'memory:' } }).config.port, 5)
  t.throws(() => readText(t, 'port=1\nstore.mode=file\nPort=2'), { message: /^port is in the file \S+ twice$/ })
  t.throws(() => readText(t, 'prot=1'), { message: /^prot in \S+ is not an option, did you mean port\?$/ })
})

test('documents for other profiles are left out', (t) => {
  const text = `seata.server.undo.log-save-days: 1
---
spring: { config: { activate: { on-profile: production } } }
seata: { server: { undo: { log-save-days: 2 } } }
---
spring.profiles: test
seata.server.undo.log-save-days: 3
`
  const days = (env: NodeJS.ProcessEnv, content = text) => readText(t, content, { env }).config.undoLogSaveDays
  t.is(days({}), 1)
  t.is(days({ SPRING_PROFILES_ACTIVE: 'production' }), 2)
  t.is(days({ SPRING_PROFILES_ACTIVE: 'production,test' }), 3)
  t.is(days({}, `spring.profiles.active: test\n${text}`), 3)
  t.is(days({}, 'server.undo.logSaveDays=1\n#---\nspring.config.activate.on-profile=x\nserver.undo.logSaveDays=2'), 1)
  t.regex(readText(t, text).infos[0]!, /^the part of \S+ for the profile production is left out$/)
})

test('several files are one configuration, and the last one takes precedence', (t) => {
  const folder = temporaryDirectory(t)
  const [first, second] = ['application.yml', 'nacos.txt'].map((name) => join(folder, name)) as [string, string]
  writeFileSync(
    first,
    'port: 1\nseata: { config: { type: nacos }, store: { mode: db }, server: { undo: { log-save-days: 3 } } }'
  )
  writeFileSync(second, 'server.undo.logSaveDays=4\nport=2')
  const both = readText(t, '', { args: ['--config', `${first}, ${second}`, '--kv', 'memory:', '--host', '::'] })
  t.like(both.config, { port: 2, undoLogSaveDays: 4 })
  t.deepEqual(both.warnings, [], 'nothing is left to do')
  t.like(readText(t, '', { args: ['--config', `${second},${first}`] }).config, { port: 1, undoLogSaveDays: 3 })
})

test('what is no file of settings gets one message', (t) => {
  const folder = temporaryDirectory(t)
  mkdirSync(join(folder, 'conf'))
  const refuses = (args: string[], message: RegExp) =>
    t.throws(() => readText(t, '', { args }), { code: 'SEATA_OPTION_INVALID', message })
  refuses(['--config', join(folder, 'conf')], /conf cannot be read: EISDIR: .*; name a file in it$/)
  refuses(['--config', `${folder}/a.yml,b.yml`], /a\.yml cannot be read: ENOENT/)
  t.throws(() => readText(t, 'store {\n  mode = "file"\n'), {
    message: /line 1: the block store has no end, a } is missing$/
  })
  t.throws(() => readText(t, 'seata:\n\tstore:\n\t\tmode: db'), { message: /cannot be read: .* indent with spaces$/ })
  t.throws(() => readText(t, 'seata:\n  a:\n   b: 1\n     c: 2'), { message: /indent the keys of a block equally$/ })
  for (const name of ['empty.yml', 'empty.properties', 'empty.conf'])
    for (const text of ['', '\n\n', '# nothing\n', '\ufeff']) t.is(readText(t, text, { name }).config.port, 8091, name)
})

test('HOCON: blocks, quotes, comments and lists', (t) => {
  const text = `{ a { b = "x # y" // c
    "d.e" : http://host:1/f  # g
    h = [ 1, "2" ] }
a.b = \${?ONE}"/t w"/o
k
{
  l = """m "n" """, o = 'p'
} }`
  t.deepEqual(parseHocon(text), [
    ['a.b', 'x # y'],
    ['a.d.e', 'http://host:1/f'],
    ['a.h', ['1', '2']],
    ['a.b', '${?ONE}/t w/o'],
    ['k.l', 'm "n" '],
    ['k.o', "'p'"]
  ])
  const refuses = (wrong: string, message: RegExp) => t.throws(() => parseHocon(wrong), { message }, wrong)
  refuses('a = 1\nb = "x', /^line 2: a quoted text has no end$/)
  refuses('a = 1\n}', /^line 2: there is a } without a \{$/)
  refuses('a = [1,\n2', /^line 1: the list has no end/)
  refuses('include "b.conf"', /^line 1: include has no value/)
})

test('placeholders work in our own options too, if the file has settings of Seata', (t) => {
  const kv = 'redis://:${PASSWORD}@${seata.store.redis.host:none}:6379'
  const text = `seata:\n  store: { redis: { host: r1 } }\n  kv: ${kv}\n  port: \${PORT:8123}`
  t.like(readText(t, text, { env: { PASSWORD: 'a+b' } }).config, { kv: 'redis://:a+b@r1:6379', port: 8123 })
  t.is(
    readText(t, `kv: ${kv}`, { env: { PASSWORD: 'a+b' } }).config.kv,
    kv,
    'a file without them means what it always did'
  )
})

test('our own options may differ in each profile', (t) => {
  const text = 'store.mode: file\nport: 8123\n---\nspring.config.activate.on-profile: prod\nport: 8124'
  t.is(readText(t, text).config.port, 8123)
  t.is(readText(t, text, { env: { SPRING_PROFILES_ACTIVE: 'prod' } }).config.port, 8124)
})

test('a file without settings, as a failed export leaves it, is a warning', (t) => {
  for (const text of ['', '# nothing\n', '{}', '\ufeff\r\n'])
    t.regex(readText(t, text).warnings.join(), /settings contains no settings$/, JSON.stringify(text))
})

test('the file of a profile is read after the one that it adds to', (t) => {
  const directory = temporaryDirectory(t)
  const [main, prod] = ['application.yml', 'application-prod.yml'].map((name) => join(directory, name))
  writeFileSync(main!, 'seata.server:\n  service-port: 8123\n  undo.log-save-days: 9')
  writeFileSync(prod!, 'seata.server.service-port: 8124')
  const read = (env: NodeJS.ProcessEnv) => readArguments('start', ['--config', main!], env).config
  t.like(read({}), { port: 8123, undoLogSaveDays: 9 })
  t.like(read({ SPRING_PROFILES_ACTIVE: 'prod' }), { port: 8124, undoLogSaveDays: 9 })
})
