// Files and variables with which version 0.2 ran: they still start, with the same store and the same address.
// biome-ignore-all lint/suspicious/noTemplateCurlyInString: they are placeholders of Spring
import { mkdirSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import test from 'ava'
import { loadArguments } from '../../../../plugin/commands/common/arguments.ts'
import type { Command } from '../../../../plugin/config/options/options.ts'
import { FakeNacos } from '../../../gateway/discovery/registry/fake-nacos.ts'
import type { TestContext } from '../../../support/context.ts'
import { temporaryDirectory } from '../../../support/directory.ts'
import { read, readText, summaryOf } from './read.ts'

interface Setup {
  /** In their texts and in variables, `~` is the folder of the files. */
  readonly files: Readonly<Record<string, string>>
  /** Default: the first file. */
  readonly named?: readonly string[]
  readonly env?: Readonly<Record<string, string>>
  readonly command?: Command
}

async function load(t: TestContext, { files, named = Object.keys(files).slice(0, 1), env = {}, command }: Setup) {
  const folder = temporaryDirectory(t)
  for (const [name, text] of Object.entries(files)) {
    mkdirSync(dirname(join(folder, name)), { recursive: true })
    writeFileSync(join(folder, name), text.replaceAll('~', folder))
  }
  const variables = Object.entries(env).map(([name, text]) => [name, text.replaceAll('~', folder)])
  const args = ['--config', `${named.map((name) => join(folder, name))}`]
  return { ...summaryOf(await loadArguments(command ?? 'start', args, Object.fromEntries(variables))), folder }
}

const [OLD, NEW] = ['store.file.dir=~/old', 'store.file.dir=~/new']
const STORES: Readonly<Record<string, Setup>> = {
  'file.conf overrode a later file': {
    files: { 'registry.conf': 'config { file.name = "file.conf" }', 'file.conf': OLD, 'mine.properties': NEW },
    named: ['registry.conf', 'mine.properties']
  },
  'an empty value was left out': {
    files: { 'a.properties': OLD, 'a-prod.properties': 'store.file.dir=' },
    env: { SPRING_PROFILES_ACTIVE: 'prod' }
  },
  'a profile in JAVA_OPTS was ignored': {
    files: { 'a.properties': OLD, 'a-prod.properties': NEW },
    env: { JAVA_OPTS: '-Dspring.profiles.active=prod' }
  },
  'a placeholder did not see JAVA_OPTS': {
    files: { 'a.properties': 'store.file.dir=${base:~/old}' },
    env: { JAVA_OPTS: '-Dbase=~/new' }
  },
  'an included profile was ignored': {
    files: {
      'a.properties': 'spring.profiles.active=prod\nspring.profiles.include=eu',
      'a-prod.properties': OLD
    },
    env: { STORE_FILE_DIR: '~/new' }
  }
}

for (const [name, setup] of Object.entries(STORES)) {
  test(`the store stays the same, although ${name}`, async (t) => {
    const { config, warnings, folder } = await load(t, { ...setup, files: { ...setup.files, 'old/seata.db': '' } })
    t.is(config.kv, `sqlite:${folder}/old`)
    t.regex(warnings.join('\n'), /leads? to a folder without a store, .* set the option kv/)
  })
}

test("a later file may still lead away from another coordinator's store", async (t) => {
  const files = { 'a.properties': OLD, 'b.properties': NEW, 'old/seata.db': '' }
  const { config, folder } = await load(t, { files, named: ['a.properties', 'b.properties'] })
  t.is(config.kv, `sqlite:${folder}/new`)
})

test('a placeholder without a value is a warning in the settings that earlier releases did not resolve', async (t) => {
  const keys = [
    ...['active', 'include', 'default', 'group.default'].map((key) => `spring.profiles.${key}`),
    ...['spring.config.import', 'spring.config.activate.on-profile', 'server.ssl.enabled', 'config.nacos.dataId'],
    'registry.metadata.external'
  ]
  for (const key of keys) {
    const files = { 'a.properties': `config.type=nacos\nserver.port=7100\n#---\n${key}=\${STAGE}` }
    const { config, warnings } = await load(t, { files })
    t.is(config.httpPort, 7100, key)
    t.is(warnings.filter((line) => line.includes('${STAGE} has no value')).length, 1, key)
  }
})

test('SEATA_IP is ignored if it is no address for others, as by Seata', (t) => {
  const advertise = (SEATA_IP: string) => read([], 'start', { SEATA_IP }).config.advertise
  for (const host of ['127.0.0.1', 'localhost', '::1', '::', '0:0:0:0:0:0:0:1', '10.0.0.7:8091', 'a, b', '$(POD_IP)'])
    t.is(advertise(host), '', host)
  t.deepEqual(['fd00::7', '[fd00::7]', 'tc_1.example'].map(advertise), [
    'fd00::7:8091',
    'fd00::7:8091',
    'tc_1.example:8091'
  ])
})

test('variables of other programs change no port', (t) => {
  for (const env of [{ STORE_MODE: 'sandbox' }, { STORE_DB_HOST: 'db' }, { SEATA_ENV: 'prod' }]) {
    const { config, warnings, result } = read([], 'start', { ...env, SERVER_PORT: '3000' })
    t.like(config, { httpPort: 7091, port: 8091 })
    t.regex([...warnings, ...result.unknownVariables].join('\n'), new RegExp(`^${Object.keys(env)[0]}`, 'm'))
  }
})

test('a number at the end of a variable is an index only in a list', (t) => {
  const env = { SERVER_PORT_1: '3000', SEATA_IP_1: 'a', SEATA_IP_2: 'b', SEATA_SERVICE_VGROUPMAPPING_TX_1: 'default' }
  const { config } = readText(t, 'registry.type=seata', { env })
  t.like(config, { httpPort: 7091, advertise: '', registry: 'seata://127.0.0.1:8081?groups=tx_1' })
})

test('an imported file has our own options only below seata', async (t) => {
  const files = {
    'a.properties': 'spring.config.import=configtree:~/secret/,db.properties',
    'secret/host': 'db.example',
    'db.properties': 'port=3306\ncluster=mysql\nseata.history-days=9'
  }
  const { config } = await load(t, { files })
  t.like(config, { host: '127.0.0.1', port: 8091, cluster: read([], 'start', {}).config.cluster, historyDays: 9 })
})

test('no warning about a location shows its password', async (t) => {
  for (const location of ['s3://u:secret@h/a.yml', 'HTTP://u:secret@h', 'configserver:http://u:my,secret:1@h']) {
    const { warnings } = await load(t, { files: { 'a.properties': `spring.config.import=${location}` } })
    t.regex(warnings.join(), /spring\.config\.import/)
    t.notRegex(warnings.join(), /secret/)
  }
})

test('neither placeholders nor the address of a node depend on whether Nacos answers', async (t) => {
  const nacos = await FakeNacos.start(t)
  const text = 'shop=other\nstore.mode=raft\nserver.raft.serverAddr=a:9091,b:9091'
  nacos.configs.set('/SEATA_GROUP/seata.properties', text)
  const files = { 'a.properties': `config.type=nacos\nconfig.nacos.serverAddr=${nacos.hosts}\ncluster=\${shop:main}` }
  const { config, warnings } = await load(t, { files, command: 'node', env: { SEATA_IP: 'a', SEATA_KV: 'etcd://e:1' } })
  t.like(config, { cluster: 'main', link: '127.0.0.1:9091' })
  t.regex(warnings.join('\n'), /^server\.raft\.serverAddr .* Nacos .* set the option link$/m)
})
