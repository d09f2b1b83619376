// Seata's settings that choose among the addresses of a machine.
import { networkInterfaces } from 'node:os'
import { LOOPBACK_HOST, ownAddresses } from '../../../tc-core/base/address.ts'
import type { Reader, Row, Values } from './row.ts'
import type { Settings } from './settings.ts'

const KEYS = ['registry.preferredNetworks', 'registry.ignoredInterfaces']

export function preferredAddress(
  settings: Settings,
  { command, given }: Reader,
  interfaces = networkInterfaces()
): Values {
  const host = given?.('host') ?? settings.peek('server.address')
  if (command === 'node' || (host !== '0.0.0.0' && host !== '::')) return {}
  const [networks, ignored] = KEYS.map((key) =>
    settings
      .peek(key)
      ?.split(/\s*[;,](?![\d\s]*\})\s*/)
      .filter(Boolean)
  )
  const kept = Object.entries(interfaces).filter(([name]) => !ignored?.some((pattern) => matches(name, pattern)))
  const addresses = ownAddresses(host, () => Object.fromEntries(kept)).filter((one) => !LOOPBACK_HOST.test(one))
  const preferred = addresses.find((one) => networks?.some((pattern) => matches(one, pattern)))
  const address = preferred ?? (ignored && addresses[0])
  if (address) for (const key of KEYS) settings.markRead(key)
  return { advertise: address && `${address}:0` }
}

/** A pattern is a prefix or a regular expression. */
function matches(text: string, pattern: string): boolean {
  try {
    return text.startsWith(pattern) || new RegExp(`^(?:${pattern})$`).test(text)
  } catch {
    return false
  }
}

export const NETWORKS_ROW: Row = {
  keys: KEYS,
  options: ['advertise'],
  doc: 'choose the address that clients are given if the server listens on all interfaces. Each item is a prefix or a regular expression. If no address matches, the server takes the first one of its machine',
  values: preferredAddress,
  unused: 'the server listens on no matching address: set the option advertise'
}
