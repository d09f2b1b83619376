// Seata's settings of one or several Raft groups. Here the store replicates the log, so a group is a fragment, and its
// servers are the nodes.
import { hostname, networkInterfaces } from 'node:os'
import { storeKindOf } from '../../../tc-core/base/store-kinds.ts'
import { invalid } from '../../system/invalid.ts'
import { isManagedEtcd } from '../options/values.ts'
import { type Reader, type Row, same, switchOf, type Values, type Warning } from './row.ts'
import type { Settings } from './settings.ts'
import type { Sharing } from './shared-store.ts'
import { modeOf } from './store.ts'

/** The keys that list the servers. The second is the name in Seata 2.0. */
const SERVERS = ['server.raft.serverAddr', 'server.raft.cluster']
const GROUPS = 'server.raft.groups'
const COUNT = 'server.raft.sharding.groupCount'

function isOff(settings: Settings): boolean {
  return switchOf(settings.text('server.raft.multiRaftEnabled')) === false
}

function groupsOf(settings: Settings): string[] {
  return isOff(settings) ? [] : [...new Set(settings.below(GROUPS).map((key) => key.split('.')[0]!))]
}

function fragments(settings: Settings): Values {
  if (isOff(settings)) return {}
  const groups = groupsOf(settings)
  const count = settings.text(COUNT) ?? (groups.length > 0 ? String(groups.length) : undefined)
  if (groups.length > 0 && Number(count) !== groups.length) {
    const { key, file } = settings.find(COUNT)!
    throw invalid(`${key} in ${file} is ${count}, but ${groups.length} groups are listed: ${groups.join(', ')}`)
  }
  return { fragments: count }
}

/** The addresses of the servers. A node has one address for all fragments, so the first one of each host counts. */
function servers(settings: Settings): string[] {
  const groups = groupsOf(settings)
  const isRaft = modeOf(settings) === 'raft' || groups.length > 0
  if (!isRaft) return []
  if (modeOf(settings) === 'raft') settings.markRead('store.mode')
  const keys = [...SERVERS, ...groups.map((group) => `${GROUPS}.${group}.serverAddr`)]
  const found: string[] = []
  for (const key of keys) {
    const hosts = found.map(hostOf)
    const list = (settings.text(key) ?? '').split(/[\s,;]+/).filter((server) => server !== '')
    found.push(...list.map((server) => server.replace(/\/learner$/i, '')).filter((one) => !hosts.includes(hostOf(one))))
  }
  return found
}

function hostOf(server: string): string {
  return server.replace(/:\d+$/, '')
}

/** Finds this machine's entry in the list as Seata's server does: by `SEATA_IP`, or by the machine's addresses. */
function ownOf(list: readonly string[], settings: Settings): string | undefined {
  const named = list.filter((server) => hostOf(server) === settings.peek('SEATA_IP'))
  if (named.length === 1) return settings.text('SEATA_IP') && named[0]
  const addresses = Object.values(networkInterfaces()).flatMap((some) => some?.map(({ address }) => address) ?? [])
  const isOwn = (host: string) => addresses.includes(host) || host === hostname() || host.startsWith(`${hostname()}.`)
  const own = list.filter((server) => isOwn(hostOf(server)))
  return own.length === 1 ? own[0] : undefined
}

export function raftServersIn(settings: Settings): Sharing {
  const all = servers(settings)
  const own = ownOf(all, settings)
  return { servers: all, otherHosts: own ? all.map(hostOf).filter((host) => host !== hostOf(own)) : [] }
}

function addresses(settings: Settings, reader: Reader): Values {
  if (reader.command === 'node') return { link: linkOf(settings), join: joinOf(settings, reader) }
  return reader.command === 'gateway' ? { nodes: servers(settings).join(',') || undefined } : {}
}

/** Derives the option `join` for a managed etcd. Without it, each node would create an etcd cluster of its own. */
function joinOf(settings: Settings, { given }: Reader): string | undefined {
  const list = servers(settings)
  if (list.length < 2 || !isManagedEtcd(given?.('kv'))) return undefined
  // If the links have another port than Seata's servers had, only the hosts count.
  const port = /:\d+$/.exec(String(given?.('link') ?? linkOf(settings) ?? ''))?.[0]
  return (port && list.some((server) => server.endsWith(port)) ? list : [...new Set(list.map(hostOf))]).join(',')
}

/** Ignores the settings from Nacos, because a node must have the same address when Nacos fails. */
function linkOf(settings: Settings): string | undefined {
  return ownOf(servers(settings.local), settings)
}

function problemOf(settings: Settings, { command, has, given }: Reader): string | undefined {
  const list = servers(settings)
  if (command === 'start' && list.length > 1 && storeKindOf(String(given?.('kv')))?.place !== 'servers') {
    return `lists ${list.length} servers, but this command runs a coordinator that shares nothing with others: for a cluster, run nodes and gateways`
  }
  if (command !== 'node' || list.length === 0) return undefined
  if (!has('link') && ownOf(list, settings) !== linkOf(settings))
    return 'depends on Nacos, but a node must have the same address when Nacos fails: set the option link'
  if (!has('link') && ownOf(list, settings) === undefined)
    return 'does not tell which address is that of this node: set the option link'
  return has('kv')
    ? undefined
    : 'lists servers that store their log themselves: nodes need the option kv with one store'
}

function warning(settings: Settings, reader: Reader): Warning {
  const text = problemOf(settings, reader)
  return text === undefined ? undefined : [SERVERS.find((key) => settings.find(key)) ?? GROUPS, text]
}

export const RAFT_ROWS: readonly Row[] = [
  same('server.raft.snapshotInterval', 'snapshotInterval'),
  {
    keys: [...SERVERS, `${GROUPS}.*.serverAddr`],
    options: ['nodes', 'link', 'join'],
    doc: 'in Seata, these settings list the servers of a Raft cluster (`store.mode: raft`). fastify-seata reads the list as the addresses of its nodes. A gateway connects to these addresses. If several Raft groups list the same host with different ports, fastify-seata uses the first port',
    values: addresses,
    unused: 'store.mode is not raft',
    warning
  },
  {
    keys: ['server.raft.multiRaftEnabled', COUNT],
    options: ['fragments'],
    doc: 'for each Raft group in your Seata configuration, fastify-seata creates one [fragment](reference/glossary.md). If you list groups under `server.raft.groups`, you can omit `groupCount`. If you set `groupCount` anyway, it must equal the number of listed groups',
    values: fragments,
    unused: 'server.raft.multiRaftEnabled is false'
  },
  {
    keys: ['server.raft.sharding.strategy'],
    doc: 'the gateways choose the fragment of each transaction themselves'
  },
  {
    keys: [`${GROUPS}.*.dataDir`],
    doc: 'the option `kv` sets the store for all Raft groups'
  },
  {
    keys: ['server.raft.group', 'server.raft.autoJoin'],
    doc: 'you need no Raft group name. Clients with `registry.type: raft` send a group name when they ask for the addresses of the servers, but every name gets the same addresses. To accept only certain names, set the option `discoveryGroups`. Nodes join their cluster automatically'
  },
  {
    keys: [
      'server.raft.applyBatch',
      'server.raft.maxAppendBufferSize',
      'server.raft.maxReplicatorInflightMsgs',
      'server.raft.disruptorBufferSize',
      'server.raft.serialization',
      'server.raft.compressor'
    ],
    doc: 'the coordinator has its own log format, and batches its writes automatically'
  },
  {
    keys: ['server.raft.electionTimeoutMs'],
    doc: 'there is no election timeout in fastify-seata: another node takes over as soon as a leader exits or stops answering'
  },
  {
    keys: ['server.raft.reporterEnabled', 'server.raft.reporterInitialDelay'],
    doc: '`/metrics` always reports the state of every fragment'
  },
  {
    keys: ['server.raft.sync'],
    doc: 'every record is flushed to disk before its requests are answered'
  }
]
