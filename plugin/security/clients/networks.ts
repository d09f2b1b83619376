// Addresses and networks in the rules for clients. IPv4 addresses in IPv6 form count as IPv4.
import { BlockList, isIP } from 'node:net'

/** Normalizes an IP address: lower case, without the prefix `::ffff:` of IPv4, and without a zone such as `%eth0`. */
export function plainAddress(address: string): string {
  return address
    .toLowerCase()
    .replace(/^::ffff:(?=\d+\.)/, '')
    .replace(/%.*$/, '')
}

export class Networks {
  readonly #list = new BlockList()

  /** Throws an error that names the entry which is not an address or a network. */
  constructor(networks: readonly string[]) {
    for (const network of networks) this.#add(network)
  }

  #add(network: string): void {
    const [, written = '', bits] = /^([^/]*)(?:\/(\d{1,3}))?$/.exec(network) ?? []
    const address = plainAddress(written)
    const family = isIP(address)
    const all = family === 4 ? 32 : 128
    if (family === 0 || Number(bits ?? 0) > all) throw new Error(`${network} is not an address or a network`)
    this.#list.addSubnet(address, Number(bits ?? all), family === 4 ? 'ipv4' : 'ipv6')
  }

  has(address: string): boolean {
    const plain = plainAddress(address)
    const family = isIP(plain)
    return family !== 0 && this.#list.check(plain, family === 4 ? 'ipv4' : 'ipv6')
  }
}
