// Where a node and its etcd member listen, and where the others are: derived from the options `join`, `link` and
// `etcdPort`.
import { lookup } from 'node:dns/promises'
import { isIP } from 'node:net'
import { hostname, networkInterfaces } from 'node:os'
import { formatAddress, reachable } from '../../tc-core/base/address.ts'
import type { Config } from '../config/config.ts'
import {
  CLIENT_ABOVE_LINK,
  GROUP_CLIENT_ABOVE_LINK,
  GROUP_PEER_ABOVE_LINK,
  PEER_ABOVE_LINK
} from '../config/options/managed-etcd.ts'

/** The addresses of one etcd member, as `host:port`. */
export interface EtcdPorts {
  /** The link address of its node. */
  readonly link: string
  readonly client: string
  readonly peer: string
}

export interface EtcdTopology {
  /** The address on which this machine listens. */
  readonly ip: string
  /** The addresses at which other nodes reach this node's member. */
  readonly own: EtcdPorts
  /** The addresses for a member of a further group; missing if its ports would be out of range. */
  readonly further?: EtcdPorts | undefined
  /** The other nodes in `join`. */
  readonly others: readonly EtcdPorts[]
  /** Whether other nodes in `join` are on this host too, so that the host name alone does not identify this node. */
  readonly isShared: boolean
  /**
   * The links of all nodes in `join`, sorted, so that they are the same on every node. Empty if this node is not among
   * them.
   */
  readonly founders: readonly string[]
}

type Ports = Pick<Config, 'etcdPort'>

/**
 * Derives the topology. This node's own entry in `join` is one that belongs to this machine, and has the port of its
 * link.
 */
export async function findTopology(config: Pick<Config, 'join' | 'link'> & Ports): Promise<EtcdTopology> {
  const own = splitAddress(config.link, 0)
  const listed = config.join === '' ? [] : config.join.split(',').map((text) => splitAddress(text, own.port))
  const known = await Promise.all(listed.map(async (entry) => ({ ...entry, ips: await addressesOf(entry.host) })))
  const here = known.filter(({ host, port, ips }) => port === own.port && (host === hostname() || ips.some(isLocal)))
  const self = here.find(({ host, ips }) => host === own.host || ips.includes(own.host)) ?? here[0]
  const isOneMachine = known.every(({ ips }) => ips.length > 0 && ips.every(isLoopback))
  const asked = own.host === '' || isIP(own.host) ? own.host : ((await addressesOf(own.host))[0] ?? own.host)
  // The hosts file of a machine may give its own name a loopback address.
  const outside = self?.ips.find((ip) => isLocal(ip) && !isLoopback(ip)) ?? reachable('::')
  const ip = asked || (isOneMachine ? (self?.ips[0] ?? '127.0.0.1') : outside)
  const link = { host: self?.host ?? reachable(ip), port: own.port }
  const others = known.filter((entry) => entry !== self)
  return {
    ip,
    own: portsOf(link, config),
    further: furtherPortsOf(link, config),
    others: others.map((entry) => portsOf(entry, config)),
    isShared: others.some(({ ips }) => ips.some(isLocal)),
    founders: listed.length === 0 ? [textOf(link)] : self ? listed.map(textOf).sort() : []
  }
}

/**
 * The topology of this node's member in a further group. Members are known there by their client addresses.
 * @param isNew the group has no etcd cluster yet, so these members may create one
 */
export function groupTopology(
  { ip, own, further, isShared }: EtcdTopology,
  clients: readonly string[],
  isNew: boolean
): EtcdTopology {
  if (!further) throw new Error(`there is no room for the ports of a further etcd group above those of ${own.link}`)
  const others = clients
    .filter((client) => client !== further.client)
    .map((client) => ({ link: client, client, peer: '' }))
  return { ip, own: further, others, isShared, founders: isNew ? clients.toSorted() : [] }
}

/** Where the node with this link address has its member of the first group, or waits for one. */
export function firstClientOf(link: string, config: Ports): string {
  return portsOf(splitAddress(link, 0), config).client
}

/** Fills in the hosts of `link` and `host` that were left empty because of `join`. */
export function withListenAddress({ ip }: EtcdTopology, config: Config): Config {
  const { host, port } = splitAddress(config.link, 0)
  return { ...config, link: host === '' ? formatAddress({ address: ip, port }) : config.link, host: config.host || ip }
}

interface HostPort {
  readonly host: string
  readonly port: number
}

/** Splits `host:port`, and uses `port` if the text has none. */
function splitAddress(text: string, port: number): HostPort {
  const [, host = '', given] = /^(\[.*\]|[^:]*)(?::(\d+))?$/.exec(text) ?? []
  return { host: host.replace(/^\[|\]$/g, ''), port: given === undefined ? port : Number(given) }
}

const textOf = ({ host, port }: HostPort) => formatAddress({ address: host, port })

function portsOf({ host, port }: HostPort, { etcdPort }: Ports): EtcdPorts {
  const at = (port: number) => textOf({ host, port })
  return {
    link: at(port),
    client: at(etcdPort || port + CLIENT_ABOVE_LINK),
    peer: at(etcdPort ? etcdPort + 1 : port + PEER_ABOVE_LINK)
  }
}

function furtherPortsOf({ host, port }: HostPort, { etcdPort }: Ports): EtcdPorts | undefined {
  const client = textOf({ host, port: etcdPort ? etcdPort + 2 : port + GROUP_CLIENT_ABOVE_LINK })
  const peer = etcdPort ? etcdPort + 3 : port + GROUP_PEER_ABOVE_LINK
  return peer > 65_535 ? undefined : { link: client, client, peer: textOf({ host, port: peer }) }
}

/** Resolves a host name. The list is empty while the name cannot be resolved. */
async function addressesOf(host: string): Promise<string[]> {
  if (isIP(host)) return [host]
  const found = await lookup(host, { all: true }).catch(() => [])
  return found.map(({ address }) => address)
}

const isLoopback = (ip: string) => ip.startsWith('127.') || ip === '::1'

function isLocal(ip: string): boolean {
  const own = Object.values(networkInterfaces()).flatMap((list) => list ?? [])
  return isLoopback(ip) || own.some(({ address }) => address === ip)
}
