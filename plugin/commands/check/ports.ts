// Lists the ports that a server will open, and finds the mistakes among them that can be seen without opening one.
import { lookup } from 'node:dns/promises'
import { type Address, parseAddress, reachable } from '../../../tc-core/base/address.ts'
import type { Config } from '../../config/config.ts'
import { CLIENT_ABOVE_LINK, PEER_ABOVE_LINK } from '../../config/options/managed-etcd.ts'
import { type Command, flagOf, OPTIONS } from '../../config/options/options.ts'
import { isManagedEtcd } from '../../config/options/values.ts'
import { workersOf } from '../../config/options/workers.ts'
import { invalid } from '../../system/invalid.ts'

const MAX_PORT = 65_535

type OptionKey = keyof Config['sources']

export interface Listener extends Address {
  readonly purpose: string
  /** The settings that choose the host and the port. */
  readonly hostFrom: string
  readonly portFrom: string
}

/** Names an option as the user has written it, or by its flag if it was not set. */
export function settingOf({ sources }: Config, key: OptionKey): string {
  return sources[key] ?? flagOf(OPTIONS.find((option) => option.key === key)!)
}

export function listenersOf(command: Command, config: Config): Listener[] {
  const at = (purpose: string, address: Address, hostKey: OptionKey, portKey = hostKey): Listener => ({
    ...address,
    purpose,
    hostFrom: settingOf(config, hostKey),
    portFrom: settingOf(config, portKey)
  })
  const http = at('HTTP', { host: config.host, port: config.httpPort }, 'host', 'httpPort')
  const workers = workersOf(config.workers)
  // Under `start`, the system chooses the workers' own ports.
  const numbers = Array.from({ length: workers > 1 && command !== 'start' ? workers : 0 }, (_, i) => i + 1)
  const all = [http, ...numbers.map((number) => above(http, number, `HTTP of worker ${number}`))]
  if (command === 'node') {
    // With `join`, the host may not be known yet.
    const link = at('links', parseAddress(config.link) ?? { host: '', port: Number(config.link.slice(1)) }, 'link')
    all.push(link, ...numbers.slice(1).map((number) => above(link, number - 1, `links of worker ${number}`)))
    if (!isManagedEtcd(config.kv)) return all
    const port = config.etcdPort || link.port + CLIENT_ABOVE_LINK
    const etcd = at("etcd's clients", { host: link.host, port }, 'link', 'etcdPort')
    return [...all, etcd, above(etcd, config.etcdPort ? 1 : PEER_ABOVE_LINK - CLIENT_ABOVE_LINK, "etcd's members")]
  }
  all.push(at("Seata's clients", { host: config.host, port: config.port }, 'host', 'port'))
  const peerLink = config.peers && parseAddress(config.peerLink)
  if (!peerLink) return all
  const link = at('links of peers', { ...peerLink, host: reachable(peerLink.host) }, 'peerLink')
  return [...all, link, above(link, 1, 'HTTP between peers')]
}

function above(listener: Listener, places: number, purpose: string): Listener {
  return { ...listener, purpose, port: listener.port && listener.port + places }
}

/** Rejects with SEATA_OPTION_INVALID if no machine could open all these ports: one is too high, or two collide. */
export async function refuseImpossiblePorts(listeners: readonly Listener[]): Promise<void> {
  for (const [i, { host, port, purpose, portFrom }] of listeners.entries()) {
    if (port > MAX_PORT)
      throw invalid(`the port for ${purpose} would be ${port}, but the highest is ${MAX_PORT}: lower ${portFrom}`)
    for (const other of listeners.slice(0, i))
      if (port !== 0 && port === other.port && (await overlap(host, other.host)))
        throw invalid(
          `port ${port} is needed both for ${purpose} and for ${other.purpose}: change ${portFrom} or ${other.portFrom}`
        )
  }
}

async function overlap(one: string, other: string): Promise<boolean> {
  if (one === other) return true
  const [a, b] = await Promise.all([ipOf(one), ipOf(other)])
  const covers = (wide: string, ip: string) => wide === '::' || (wide === '0.0.0.0' && /^[\d.]+$/.test(ip))
  // Only Linux refuses a port on a single address if the same port is open on all addresses.
  return a === b || (process.platform === 'linux' && (covers(a, b) || covers(b, a)))
}

/** Resolves a host name. Returns the name itself if it has no address. */
export async function ipOf(host: string): Promise<string> {
  return (host && (await lookup(host).catch(() => null))?.address) || host
}
