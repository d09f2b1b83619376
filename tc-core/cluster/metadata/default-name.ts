// A node without a name of its own is named after its host. A second one on the same host gets the port of its link
// added, so that the two do not take each other's place.
import { parseAddress } from '../../base/address.ts'
import type { Member } from './cluster-state.ts'

/** The node has to start again under another name. */
export class NameTaken extends Error {
  readonly free: string

  constructor(name: string, free: string) {
    super(`another node on this host has the name ${name}, so this one is called ${free}`)
    this.free = free
  }
}

const MAX_NAME = 64

/**
 * Shortens the host name to make space for the port, because a host name alone may reach the limit for a node's name.
 */
export const nameWithPort = (host: string, port: number) => `${host.slice(0, MAX_NAME - 6)}-${port}`

/**
 * Throws NameTaken if `name`, which is only the default, is that of another node. The answer is the same after every
 * restart, whichever of the nodes are running. A node with another address keeps its name, because containers get new
 * addresses.
 */
export function checkDefaultName(members: ReadonlyMap<string, Member>, { name, link }: Omit<Member, 'role'>): void {
  const { host, port } = parseAddress(link)!
  const own = nameWithPort(name, port)
  const known = parseAddress(members.get(name)?.link ?? '')
  const isOther = known !== null && known.host === host && known.port !== port
  if (members.has(own) || isOther) throw new NameTaken(name, own)
}
