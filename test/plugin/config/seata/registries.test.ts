// Seata's registries as URLs of the option `registry`: each of them is one that the gateway takes.
import test from 'ava'
import { parseRegistryUrl } from '../../../../gateway/discovery/registry/url.ts'
import type { Entry } from '../../../../plugin/config/files/config-file.ts'
import { type Layer, nameOf, Settings } from '../../../../plugin/config/seata/settings.ts'
import { ROWS } from '../../../../plugin/config/seata/table.ts'
import { AS_HOCON, readText } from './read.ts'

const inBothGroups = (url: string, rest = '') => `${url}?group=DEFAULT_GROUP${rest} ${url}?group=SEATA_GROUP${rest}`
const LOCAL_NACOS = inBothGroups('nacos://127.0.0.1:8848')

/** By type: settings below `registry.TYPE`, and the URL. */
const URLS: readonly (readonly [string, Readonly<Record<string, string>>, string])[] = [
  ['nacos', {}, LOCAL_NACOS],
  [
    'nacos',
    { 'server-addr': 'http://a:8848,b:8848', namespace: 'n 1', group: 'G', application: 's', cluster: 'c' },
    'nacos://a:8848,b:8848?namespace=n%201&group=G&application=s&cluster=c'
  ],
  ['nacos', { serverAddr: 'a:1', username: 'u', password: 'p@/?#:' }, inBothGroups('nacos://u:p%40%2F%3F%23%3A@a:1')],
  ['nacos', { serverAddr: 'https://a:1/', contextPath: '/n' }, inBothGroups('nacos://a:1/n', '&tls=true')],
  [
    'seata',
    { serverAddr: 'a:8081,b:8081', namespace: 'public', cluster: 'c' },
    'seata://a:8081,b:8081?namespace=public&cluster=c'
  ],
  [
    'eureka',
    { serviceUrl: 'http://u:p@a:8761/eureka/,http://u:p@b:8761/eureka/', application: 'c', weight: '1' },
    'eureka://u:p@a:8761,b:8761/eureka?cluster=c'
  ],
  // A URL means what it means everywhere: its scheme has a standard port, and no path is the root.
  ['eureka', { serviceUrl: 'https://a/eureka/' }, 'eureka://a:443/eureka?tls=true'],
  ['eureka', { serviceUrl: 'HTTP://[::1]' }, 'eureka://[::1]:80/'],
  ['eureka', { serviceUrl: 'http://a/e,https://u:p@b/f' }, 'eureka://a:80/e eureka://u:p@b:443/f?tls=true'],
  ['nacos', { serverAddr: 'https://a/', group: 'G' }, 'nacos://a:443?group=G&tls=true'],
  ['nacos', { serverAddr: 'a', group: 'G', contextPath: '/' }, 'nacos://a/?group=G'],
  ['nacos', { serverAddr: 'a:1/proxy', group: 'G' }, 'nacos://a:1/proxy/nacos?group=G&fallbackPath=proxy'],
  ['nacos', { serverAddr: 'a:1/proxy/', group: 'G', contextPath: '/' }, 'nacos://a:1/proxy?group=G&fallbackPath=%2F'],
  ['nacos', { serverAddr: 'a:1/nacos/', group: 'G' }, 'nacos://a:1/nacos?group=G'],
  ['etcd3', { serverAddr: 'https://a' }, 'etcd://a:443?tls=true'],
  ['zk', { serverAddr: 'a:1,b:1/apps' }, 'zookeeper://a:1,b:1/apps'],
  ['consul', { serverAddr: 'a:8500', cluster: 'c', aclToken: 't+/=' }, 'consul://a:8500?cluster=c&token=t%2B%2F%3D'],
  ['zk', { username: '', password: 'p' }, 'zookeeper://127.0.0.1:2181'],
  ['zk', { username: 'u', password: ' "p" ' }, 'zookeeper://u:%20%22p%22%20@127.0.0.1:2181'],
  ['zk', { serverAddr: 'a:2181,b:2181', cluster: 'c', sessionTimeout: '6000' }, 'zookeeper://a:2181,b:2181?cluster=c'],
  ['etcd3', { serverAddr: 'http://a:2379', cluster: 'c' }, 'etcd://a:2379?cluster=c'],
  ['redis', { serverAddr: 'a:6379', db: '0', password: 'p', cluster: 'c' }, 'redis://:p@a:6379/0?cluster=c']
]

const registryOf = (settings: Settings) => {
  const row = ROWS.find(({ keys }) => keys.includes('registry.type'))!
  return row.values!(settings, { command: 'start', has: () => false }).registry
}

const layerOf = (entry: Entry): Layer => ({ entries: [entry], file: 'registry.conf', origin: 'named', rank: 0 })

function settingsOf(type: string, below: Readonly<Record<string, string>>): Settings {
  return new Settings({}).with([layerOf(['registry', { type, [type]: below }])])
}

test('each registry becomes a URL that the gateway takes', (t) => {
  for (const [type, below, url] of URLS) {
    t.is(registryOf(settingsOf(type, below)), url)
    t.notThrows(() => url.split(' ').map(parseRegistryUrl), url)
  }
})

test("without a group, a server registers in the default groups of all of Seata's versions", (t) => {
  t.is(readText(t, 'seata.registry.type=nacos').config.registry, LOCAL_NACOS)
  t.is(readText(t, 'registry { type = "nacos" }', AS_HOCON).config.registry, LOCAL_NACOS)
})

test('several registries are several URLs, and file and raft are none', (t) => {
  t.is(registryOf(settingsOf('file', {})), undefined)
  t.is(registryOf(settingsOf('raft', {})), undefined)
  t.is(registryOf(settingsOf('nacos, seata', {})), `${LOCAL_NACOS} seata://127.0.0.1:8081`)
  t.is(nameOf('registry.nacos.server-addr'), nameOf('seata.registry.nacos.serverAddr'))
})

test('a NamingServer learns the transaction groups of the cluster', (t) => {
  const mapping = { default_tx_group: 'blue', 'order.group': 'blue', other: 'green' }
  const settings = settingsOf('seata', { cluster: 'blue' }).with([layerOf(['service', { vgroupMapping: mapping }])])
  t.is(registryOf(settings), 'seata://127.0.0.1:8081?groups=default_tx_group%2Corder.group&cluster=blue')
})

test('a registry that is not available is a warning', (t) => {
  const { config, warnings } = readText(t, 'registry { type = "sofa" }', AS_HOCON)
  t.is(config.registry, '')
  t.regex(warnings.join('\n'), /registry\.type .* sofa/)
})

test('the log shows no password', (t) => {
  const { result } = readText(t, 'registry.type=nacos\nregistry.nacos.username=u\nregistry.nacos.password=secret')
  t.is(result.given.registry, 'nacos://127.0.0.1:8848?group=DEFAULT_GROUP nacos://127.0.0.1:8848')
})
