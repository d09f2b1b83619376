// Makes URLs for the option `registry` out of Seata's `registry.*`.
import { NETWORKS_ROW } from './networks.ts'
import { OF_CLIENTS, type Row, same, type Values } from './row.ts'
import type { Settings } from './settings.ts'

interface Kind {
  readonly scheme: string
  /** The key with the addresses, and Seata's default for it. */
  readonly address: readonly [key: string, standard: string]
  /** Options of the URL, by their key in Seata. */
  readonly options: Readonly<Record<string, string>>
  /** The keys of user and password. */
  readonly login?: readonly string[]
  /** The key whose value follows the address. */
  readonly path?: string
}

const USER = ['username', 'password']
const cluster = 'cluster'

/** The supported registries, by the value of `registry.type`. */
const KINDS: Readonly<Record<string, Kind>> = {
  nacos: {
    scheme: 'nacos',
    address: ['serverAddr', '127.0.0.1:8848'],
    options: { namespace: 'namespace', group: 'group', application: 'application', cluster },
    login: USER,
    path: 'contextPath'
  },
  seata: {
    scheme: 'seata',
    address: ['serverAddr', '127.0.0.1:8081'],
    options: { namespace: 'namespace', cluster },
    login: USER
  },
  eureka: { scheme: 'eureka', address: ['serviceUrl', '127.0.0.1:8761/eureka'], options: { application: cluster } },
  consul: { scheme: 'consul', address: ['serverAddr', '127.0.0.1:8500'], options: { cluster, aclToken: 'token' } },
  zk: { scheme: 'zookeeper', address: ['serverAddr', '127.0.0.1:2181'], options: { cluster }, login: USER },
  etcd3: { scheme: 'etcd', address: ['serverAddr', '127.0.0.1:2379'], options: { cluster } },
  redis: {
    scheme: 'redis',
    address: ['serverAddr', '127.0.0.1:6379'],
    options: { cluster },
    login: ['', 'password'],
    path: 'db'
  }
}

const STANDARD_PORTS: Readonly<Record<string, number>> = { http: 80, https: 443 }
/**
 * If the settings name no group, we register in both of these. Seata's default is DEFAULT_GROUP since version 1.7, and
 * was SEATA_GROUP in Spring's files before. No file states its version.
 */
const NACOS_GROUPS = ['DEFAULT_GROUP', 'SEATA_GROUP']
const GROUPS = 'service.vgroupMapping'

/** The types that need no registration: clients know the address, or ask the gateway for it. */
const WITHOUT_REGISTRY = ['file', 'raft']
/** All types of registry that Seata knows. */
export const REGISTRY_TYPES = [...WITHOUT_REGISTRY, ...Object.keys(KINDS), 'sofa', 'custom']

function typesOf(settings: Settings): string[] {
  const types =
    settings
      .text('registry.type')
      ?.toLowerCase()
      .split(/[\s,]+/) ?? []
  return types.filter((type) => !WITHOUT_REGISTRY.includes(type))
}

/** Splits an address from Seata's settings, which may be a URL with a login and a path. */
function partsOf(address: string) {
  const [, written, user = '', host = '', folder] = /^(?:(\w+):\/\/)?(?:(.*)@)?([^/]*)(.*)$/.exec(address)!
  const scheme = written?.toLowerCase()
  const port = /:\d+$/.test(host) ? undefined : STANDARD_PORTS[scheme ?? '']
  return { scheme, user, host: port ? `${host}:${port}` : host, folder: folder || undefined }
}

/** @param block `config` for Nacos as a configuration center */
export function urlsOf(type: string, settings: Settings, block: 'registry' | 'config' = 'registry'): string[] {
  const { scheme, address, options, login = [], path = '' } = KINDS[type]!
  const text = (key: string) => (key === '' ? undefined : settings.text(`${block}.${type}.${key}`))
  const addresses = (text(address[0]) ?? address[1])
    .split(/[\s,;]+/)
    .filter(Boolean)
    .map(partsOf)
  // As in Seata, a password without a user is ignored, except for Redis.
  const [name = '', password] = login.map(text)
  const hasLogin = password !== undefined && (name !== '' || login[0] === '')
  const query: Values = {
    ...(type === 'seata' && { groups: groupsOf(text('cluster') ?? 'default', settings) }),
    ...Object.fromEntries(Object.entries(options).flatMap(([key, option]) => (text(key) ? [[option, text(key)]] : [])))
  }
  const lacksGroup = type === 'nacos' && block === 'registry' && !query.group
  const queries = lacksGroup ? NACOS_GROUPS.map((group) => ({ group, ...query })) : [query]
  // Each URL of Eureka is complete: it has its own login and path, and no path means the root.
  const isEureka = type === 'eureka'
  const groups = Map.groupBy(
    addresses,
    (one) => isEureka && `${one.scheme} ${one.user} ${one.folder?.replace(/\/$/, '')}`
  )
  return [...groups.values()].flatMap((servers) => {
    const before = hasLogin ? `${encodeURIComponent(name)}:${encodeURIComponent(password)}` : servers[0]!.user
    // ZooKeeper's root follows the last server. A slash after the address of Nacos does not replace its context path.
    const folder = servers.map((one) => one.folder).find((one) => one !== undefined && one !== '/')
    const alone = text(path) ?? folder
    const written = type === 'nacos' && folder ? nacosPath(folder, text(path)) : alone
    // Some settings name the whole path of Nacos in one of the two keys.
    const fallbackPath = alone && written && trimmed(alone) !== trimmed(written) ? trimmed(alone) || '/' : undefined
    const root = written ?? (isEureka && servers[0]!.scheme ? '/' : undefined)
    const after = root === undefined ? '' : `/${trimmed(root)}`
    const tls = servers.some((one) => one.scheme === 'https') ? 'true' : undefined
    const hosts = servers.map(({ host }) => host).join(',')
    return queries.map(
      (one) => `${scheme}://${before && `${before}@`}${hosts}${after}${searchOf({ ...one, fallbackPath, tls })}`
    )
  })
}

const trimmed = (path: string) => path.replace(/^\/+|\/+$/g, '')

/** Seata adds the context path to the path in the address. Doubling it would break the common `HOST:8848/nacos`. */
function nacosPath(folder: string, contextPath = 'nacos'): string {
  const [prefix, context] = [`/${trimmed(folder)}`, `/${trimmed(contextPath)}`]
  return prefix.endsWith(context) ? prefix : prefix + context
}

function searchOf(query: Values): string {
  const given = Object.entries(query).filter(([, value]) => value !== undefined)
  return given.map(([option, value], i) => `${i === 0 ? '?' : '&'}${option}=${encodeURIComponent(value!)}`).join('')
}

/**
 * The transaction groups of a cluster. A NamingServer has to learn them from the gateway; other registries do not know
 * groups.
 */
function groupsOf(cluster: string, settings: Settings): string | undefined {
  const groups = settings.below(GROUPS).filter((group) => settings.peek(`${GROUPS}.${group}`) === cluster)
  for (const group of groups) settings.text(`${GROUPS}.${group}`)
  return groups.length > 0 ? groups.join(',') : undefined
}

const unused = 'registry.type does not name these registries'

export const REGISTRY_ROWS: readonly Row[] = [
  {
    keys: ['registry.type'],
    options: ['registry'],
    doc: 'the settings of each registry are translated into a [registry URL](guides/java/registries.md). The types `file` and `raft` need no URL',
    values: (settings) => {
      const urls = typesOf(settings).flatMap((type) => (KINDS[type] ? urlsOf(type, settings) : []))
      return { registry: urls.length > 0 ? urls.join(' ') : undefined }
    },
    warning: (settings) => {
      const others = typesOf(settings).filter((type) => !KINDS[type])
      if (others.length === 0) return undefined
      const way = `give clients the address, or use one of ${Object.keys(KINDS).join(', ')}`
      return ['registry.type', `registers in no registry of the type ${others.join(', ')}: ${way}`]
    }
  },
  ...Object.entries(KINDS).map(([type, { scheme, address, login = [], options, path = '' }]): Row => {
    const keys = [address[0], ...login, ...Object.keys(options), path].filter((key) => key !== '')
    return {
      keys: keys.map((key) => `registry.${type}.${key}`),
      options: ['registry'],
      doc: `parts of the URL \`${scheme}://…\``,
      unused
    }
  }),
  {
    keys: [`${GROUPS}.*`],
    options: ['registry'],
    doc: "matters only if your registry is Seata's naming server. Suppose `registry.seata.cluster` is `east`, and you set `service.vgroupMapping.orders: east`. fastify-seata then registers as the coordinator for clients whose transaction group (`tx-service-group`) is `orders`",
    unused: OF_CLIENTS
  },
  NETWORKS_ROW,
  {
    ...same('registry.metadata.external', 'externalAddresses'),
    // Files that are shared by several environments often name a variable that only one of them sets.
    values: (settings) => ({ externalAddresses: settings.textIfResolved('registry.metadata.external') })
  },
  {
    keys: ['registry.metadata.*', 'server.registry.metadata.*'],
    doc: 'a server does not publish custom metadata in registries'
  },
  {
    keys: [
      'registry.seata.heartbeatPeriod',
      'registry.seata.metadataMaxAgeMs',
      'registry.seata.tokenValidityInMilliseconds',
      'registry.nacos.clientApplication',
      'registry.eureka.weight',
      'registry.redis.timeout',
      'registry.zk.sessionTimeout',
      'registry.zk.connectTimeout',
      'registry.file.*',
      'registry.raft.*',
      'registry.sofa.*',
      'registry.custom.*'
    ],
    doc: 'these settings are not needed for fastify-seata to register with a service registry'
  }
]
