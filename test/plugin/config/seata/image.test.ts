// A container that has only got our image in place of Seata's starts with the right store, or refuses.
import { mkdirSync, writeFileSync } from 'node:fs'
import type { NetworkInterfaceInfo } from 'node:os'
import { dirname, join } from 'node:path'
import test from 'ava'
import { loadArguments } from '../../../../plugin/commands/common/arguments.ts'
import { preferredAddress } from '../../../../plugin/config/seata/networks.ts'
import { readSources } from '../../../../plugin/config/seata/sources.ts'
import { weakTlsWarnings } from '../../../../plugin/config/weak-tls.ts'
import { refuseUnfinishedFolder } from '../../../../plugin/shared-state/rule.ts'
import { openStorage } from '../../../../tc-core/storage/open.ts'
import type { TestContext } from '../../../support/context.ts'
import { temporaryDirectory } from '../../../support/directory.ts'
import { slowTest } from '../../../support/slow-test.ts'
import { read, readText } from './read.ts'

const DB = 'store.mode=db\nstore.db.url=jdbc:mysql://db/seata'
const RAFT = 'store.mode=raft\nserver.raft.serverAddr=a:9191,b:9191,c:9191'
const MAIN = 'resources/application.properties'
const REGISTRY = 'config { type = "file", file { name = "file.conf" } }'
type Texts = Readonly<Record<string, string>>

async function storeWith(t: TestContext, files: Texts, env: Texts = {}): Promise<string> {
  const home = temporaryDirectory(t)
  for (const [name, text] of Object.entries(files)) {
    mkdirSync(dirname(join(home, name)), { recursive: true })
    writeFileSync(join(home, name), text)
  }
  const { config } = await loadArguments('start', [], { SEATA_HOST: '0.0.0.0', ...env }, home)
  return config.kv.replace(home, 'HOME')
}

test("settings are found where Seata's image has them", async (t) => {
  const mounts: Texts[] = [
    { [MAIN]: DB },
    { [MAIN]: 'store.mode=file', 'config/application.properties': DB },
    { 'resources/application-prod.properties': DB },
    { 'resources/registry.conf': REGISTRY, 'resources/file.conf': DB },
    { 'resources/file.conf': DB },
    { 'conf/application.properties': DB }
  ]
  for (const files of mounts) t.is(await storeWith(t, files, { SPRING_PROFILES_ACTIVE: 'prod' }), 'mysql://db/seata')
  t.is(await storeWith(t, { 'resources/registry.conf': REGISTRY }), 'sqlite:./data')
})

test("a variable leads to a server's settings in any folder, but not to those of an application", async (t) => {
  const file = join(temporaryDirectory(t), 'settings.properties')
  const envs: Texts[] = [{ SPRING_CONFIG_ADDITIONAL_LOCATION: file }, { JAVA_OPTS: `-Dspring.config.location=${file}` }]
  for (const env of envs) {
    writeFileSync(file, DB.replaceAll('store.', 'seata.store.'))
    t.is(await storeWith(t, {}, env), 'mysql://db/seata')
    writeFileSync(file, 'spring.application.name=seata-server\nseata.config.type=apollo')
    await t.throwsAsync(storeWith(t, {}, env), { message: /is apollo/ })
    writeFileSync(file, 'spring.application.name=shop\nseata.config.type=apollo\nstore.mode=online')
    t.is(await storeWith(t, {}, env), 'sqlite:./data')
  }
})

test("Java's option for registry.conf counts like the variable", async (t) => {
  const env = { JAVA_OPTS: '-Dseata.config.name=file:other/registry' }
  t.is(await storeWith(t, { 'other/registry.conf': REGISTRY, 'other/file.conf': DB }, env), 'mysql://db/seata')
})

test("sessionStore is in our data volume, unless Seata's is mounted", async (t) => {
  const stock = { [MAIN]: 'store.file.dir=sessionStore' }
  t.is(await storeWith(t, stock), 'sqlite:data/sessionStore')
  for (const files of [stock, { [MAIN]: 'server.port=7091' }])
    t.is(await storeWith(t, { ...files, 'sessionStore/root.data': '' }), 'sqlite:HOME/sessionStore')
})

slowTest("branches in the log of Seata's file mode stop the first start in that folder", async (t) => {
  const folder = temporaryDirectory(t)
  const record = (kind: number, id: number, branch = 0) => {
    const bytes = Buffer.alloc(40_004)
    bytes.writeInt32BE(40_000)
    return Object.assign(bytes, { 11: id, 19: branch, 40003: kind })
  }
  const [added, removed, ended] = [4, 6, 3]
  const older = [record(added, 1, 1), record(added, 1, 2), record(added, 2, 1), record(added, 3, 1)]
  const newer = [record(removed, 1, 1), record(removed, 2, 1), record(ended, 3), record(added, 4).subarray(0, 30)]
  mkdirSync(join(folder, '8091'))
  writeFileSync(join(folder, '8091/root.data.1'), Buffer.concat(older))
  writeFileSync(join(folder, '8091/root.data'), Buffer.concat(newer))
  const start = async (...args: string[]) => {
    const { config, sharing } = await loadArguments('start', args, { SEATA_STORE_FILE_DIR: folder })
    await refuseUnfinishedFolder(config, sharing)
  }
  await t.throwsAsync(start(), { message: /root.data, such as 1\. / })
  await start('--kv', `sqlite:${folder}`)
  await (await openStorage(`sqlite:${folder}`)).close()
  await start()
})

test('settings that ask for Raft, or cannot be read, get no store of their own', async (t) => {
  const cases: [RegExp, Texts, Texts?][] = [
    [/raft with 3 servers/, { [MAIN]: RAFT }],
    [/config.type is apollo/, { [MAIN]: 'config.type=apollo' }],
    [/config.type is zk/, { 'resources/registry.conf': 'config { type = "zk" }', [MAIN]: 'server.port=7091' }],
    [/configserver:/, { [MAIN]: 'spring.config.import=optional:configserver:http://h' }],
    [/gone.conf, which does not exist/, { 'resources/registry.conf': REGISTRY.replace('file.conf', 'gone.conf') }],
    [/SEATA_CONFIG_NAME refers/, {}, { SEATA_CONFIG_NAME: 'file:/gone/registry' }],
    [/LOCATION .* does not exist/, {}, { SPRING_CONFIG_LOCATION: '/gone/seata-config/application.yml' }]
  ]
  for (const [message, files, env] of cases) {
    await t.throwsAsync(storeWith(t, files, env), { message })
    for (const way of [{ SEATA_KV: 'sqlite:./data' }, { STORE_MODE: 'file' }, { SEATA_HOST: '127.0.0.1' }] as Texts[])
      t.is(await storeWith(t, files, { ...env, ...way }), 'sqlite:./data')
  }
})

test('nodes that run etcd themselves join the servers of raft mode', (t) => {
  const joinOf = (...args: string[]) => readText(t, RAFT, { command: 'node', args, env: { SEATA_IP: 'b' } }).config.join
  t.is(joinOf('--kv', 'etcd:data'), 'a:9191,b:9191,c:9191')
  t.is(joinOf('--kv', 'etcd:data', '--link', 'b:9500'), 'a,b,c')
  t.is(joinOf('--kv', 'etcd:data', '--join', 'x,y'), 'x,y')
  t.is(joinOf('--kv', 'etcd://e:1'), '')
})

test('store modes that versions of Seata read differently get a warning', (t) => {
  const { warnings } = readText(t, `${DB}\nstore.session.mode=file\nstore.lock.mode=file`)
  t.regex(warnings.join(), /store.mode is db, but .* before 1.5/)
})

test('the preferred network chooses the address', (t) => {
  const at = (address: string) => [{ address, internal: false } as NetworkInterfaceInfo]
  const chosen = (env: Texts) => {
    const reader = { command: 'start', has: () => false, given: () => '0.0.0.0' } as const
    const interfaces = { eth0: at('192.0.2.1'), eth1: at('198.51.100.1') }
    return preferredAddress(readSources('', env).settings!, reader, interfaces).advertise
  }
  for (const network of ['198.51', '198.51.100.*', '(;198.\\d{1,3}.*'])
    t.is(chosen({ SEATA_REGISTRY_PREFERRED_NETWORKS: network }), '198.51.100.1:0')
  t.is(chosen({ SEATA_REGISTRY_IGNORED_INTERFACES: 'eth0' }), '198.51.100.1:0')
  t.is(chosen({ SEATA_REGISTRY_PREFERRED_NETWORKS: '30.240.*' }), undefined)
})

test('useSSL=true gets a warning unless the certificate is checked', (t) => {
  const warningOf = (more: string) => {
    const { result } = read(['--kv', `jdbc:mysql://me:secret@db/a?useSSL=true${more}`], 'start', {})
    return weakTlsWarnings(result.config).join()
  }
  t.regex(warningOf(''), /mysql:\/\/db\/a does not check the certificate, and is in clear text/)
  t.regex(warningOf('&requireSSL=true'), /does not check the certificate:/)
  t.deepEqual(['&sslMode=VERIFY_IDENTITY', '&verifyServerCertificate=true'].map(warningOf), ['', ''])
})
