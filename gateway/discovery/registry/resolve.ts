// Finds the IP address under which a server with a host name registers, if it has the option `resolveAdvertise`.
import { lookup } from 'node:dns/promises'
import type { Address } from '../../../tc-core/base/address.ts'

/** Prefers IPv4, as Java does. A name that has no address here is kept, because clients may know it. */
export function resolved({ host, port }: Address): Promise<Address> {
  return lookup(host, { order: 'ipv4first' }).then(
    ({ address }) => ({ host: address, port }),
    () => ({ host, port })
  )
}

/** All forms in which registries may list these servers. */
export async function withResolved(addresses: readonly Address[]): Promise<Address[]> {
  return [...addresses, ...(await Promise.all(addresses.map(resolved)))]
}
