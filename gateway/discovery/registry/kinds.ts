// The kinds of registries: what their URLs may contain, with defaults. The defaults are what Seata's clients look for
// if nothing else is configured.
import type { ListServers, OpenRegistry } from './registry.ts'

export interface Kind {
  readonly port: number
  readonly path?: string
  readonly options: Readonly<Record<string, string>>
  /** What a login needs: a user and a password, or only a password. Default: there is no login. */
  readonly login?: 'user' | 'password'
  /**
   * How several servers belong together. `one`: there can be only one. `separate`: they share nothing, so the gateway
   * registers at each of them. Default: any of them will do.
   */
  readonly servers?: 'one' | 'separate'
  /** What is wrong with the path or an option. */
  check?(path: string, options: Kind['options']): string | false
  /** Loaded only when it is used, because most gateways use no registry. */
  load(): Promise<OpenRegistry>
  readonly list: ListServers
}

const cluster = 'default'

export const KINDS: Readonly<Record<string, Kind>> = {
  nacos: {
    port: 8848,
    path: 'nacos',
    // Seata's shipped configuration files name this group. Clients without a group mostly look in DEFAULT_GROUP.
    options: { namespace: '', group: 'SEATA_GROUP', application: 'seata-server', cluster, fallbackPath: '' },
    login: 'user',
    load: async () => (await import('./nacos.ts')).openNacos,
    list: async (url) => (await import('./nacos.ts')).listedInNacos(url)
  },
  seata: {
    port: 8081,
    options: { namespace: 'public', cluster, groups: 'default_tx_group' },
    login: 'user',
    servers: 'separate',
    load: async () => (await import('./naming-server.ts')).openNamingServer,
    list: async (url) => (await import('./naming-server.ts')).listedInNamingServer(url)
  },
  eureka: {
    port: 8761,
    path: 'eureka',
    options: { cluster },
    login: 'user',
    load: async () => (await import('./eureka.ts')).openEureka,
    list: async (url) => (await import('./eureka.ts')).listedInEureka(url)
  },
  consul: {
    port: 8500,
    options: { cluster, token: '' },
    servers: 'one',
    load: async () => (await import('./consul.ts')).openConsul,
    list: async (url) => (await import('./consul.ts')).listedInConsul(url)
  },
  zookeeper: {
    port: 2181,
    options: { cluster },
    login: 'user',
    check: (_, options) => options.cluster!.includes('/') && 'cannot have a cluster with a /',
    load: async () => (await import('./zookeeper.ts')).openZooKeeper,
    list: async (url) => (await import('./zookeeper.ts')).listedInZooKeeper(url)
  },
  etcd: {
    port: 2379,
    options: { cluster },
    login: 'user',
    load: async () => (await import('./etcd.ts')).openEtcd,
    list: async (url) => (await import('./etcd.ts')).listedInEtcd(url)
  },
  redis: {
    port: 6379,
    path: '0',
    options: { cluster },
    login: 'password',
    servers: 'one',
    check: (path, options) =>
      !/^\d*$/.test(path)
        ? 'must have the number of a database after the /'
        : options.cluster!.includes('_') &&
          'cannot have a cluster with a _, because clients take it for the end of the name',
    load: async () => (await import('./redis.ts')).openRedis,
    list: async (url) => (await import('./redis.ts')).listedInRedis(url)
  }
}
