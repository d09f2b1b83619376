// Finds out whose program is at the other end of a connection over loopback. A proxy on this machine can hide every
// other sign that it passes on the requests of strangers, but it runs as a user of its own. Root and the user of this
// process can read its key anyway. Only Linux tells the owner, in its tables of sockets.
import { readFile } from 'node:fs/promises'
import { type Socket, SocketAddress } from 'node:net'
import { endianness } from 'node:os'

export const SHOWS_SOCKET_OWNERS = process.platform === 'linux'

/** Linux may skip a line while other sockets come and go, so a socket counts as not listed only after so many looks. */
const LOOKS = 3
const LISTENING = '0A'

type Ends = Pick<Socket, 'localAddress' | 'localPort' | 'remoteAddress' | 'remotePort'>

/** `unlisted`: the other end is not on this kernel, as with a browser in front of WSL. */
export type Owner = 'trusted' | 'other' | 'closed' | 'unlisted'

const owners = new WeakMap<Socket, Promise<Owner>>()

export function ownerOf(socket: Socket): Promise<Owner> {
  return owners.getOrInsertComputed(socket, async () => {
    const { localAddress, localPort, remoteAddress, remotePort, destroyed } = socket
    // A request that an app injects has no socket.
    if (!SHOWS_SOCKET_OWNERS || (localPort === undefined && !destroyed)) return 'unlisted'
    if (remotePort === undefined) return 'closed'
    const ends = { localAddress, localPort, remoteAddress, remotePort }
    let owner: Owner = 'unlisted'
    for (let n = 0; n < LOOKS && (owner === 'unlisted' || owner === 'closed'); n++)
      owner = ownerIn(await nextTables(), ends, process.geteuid!())
    return owner
  })
}

/** @param tables the text of /proc/net/tcp and tcp6 */
export function ownerIn(tables: string, ends: Ends, ownUser: number): Owner {
  const port = `:${ends.localPort!.toString(16).toUpperCase().padStart(4, '0')} `
  const rows = tables.split('\n').flatMap((line) => (line.includes(port) ? rowOf(line) : []))
  const [own, other] = [endOf(ends.localAddress!, ends.localPort!), endOf(ends.remoteAddress!, ends.remotePort!)]
  const caller = rows.find(({ local, remote }) => local === other && remote === own)
  // A closed socket has no inode, and may show root as its owner.
  if (caller)
    return caller.inode === '0' ? 'closed' : caller.user === 0 || caller.user === ownUser ? 'trusted' : 'other'
  // A reset removes both ends at once.
  const isReset = !rows.some(({ local, remote }) => local === own && remote === other)
  return isReset && rows.some(({ state }) => state === LISTENING) ? 'closed' : 'unlisted'
}

function rowOf(line: string) {
  const [, local, remote, state, , , , user, , inode] = line.trim().split(/ +/)
  return { local: endIn(local!), remote: endIn(remote!), state, user: Number(user), inode }
}

/** The tables have an address as words of 32 bits in the machine's byte order, and everything in hexadecimal. */
function endIn(text: string): string {
  const [hex, port] = text.split(':')
  const bytes = Buffer.from(hex!, 'hex')
  if (endianness() === 'LE') bytes.swap32()
  const address = bytes.length === 4 ? bytes.join('.') : bytes.toString('hex').match(/..../g)!.join(':')
  return endOf(address, Number.parseInt(port!, 16))
}

/** The same text for every spelling of an address. The two ends of a connection may differ in their family. */
function endOf(address: string, port: number): string {
  const short = address.includes(':') ? new SocketAddress({ address, family: 'ipv6' }).address : address
  return `${short.replace(/^::ffff:/, '')} ${port}`
}

let reading: Promise<unknown> = Promise.resolve()
let next: Promise<string> | null = null

/**
 * Reads the tables after this call. All who ask meanwhile share one reading, because it takes milliseconds, and a
 * flood of connections must not fill the thread pool.
 */
function nextTables(): Promise<string> {
  next ??= reading.then(async () => {
    next = null
    return (await Promise.all(['tcp', 'tcp6'].map(tableOf))).join('')
  })
  reading = next.catch(() => {})
  return next
}

/** A machine may have no IPv6, or no /proc. Any other error refuses the request. */
function tableOf(name: string): Promise<string> {
  return readFile(`/proc/self/net/${name}`, 'latin1').catch((error) =>
    ['ENOENT', 'EACCES', 'ERR_ACCESS_DENIED'].includes(error.code) ? '' : Promise.reject(error)
  )
}
