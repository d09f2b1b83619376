// What this machine would refuse a server: addresses, low ports, files and folders. It only reads.
import { accessSync, constants, existsSync, lstatSync, readFileSync, statSync } from 'node:fs'
import { BlockList, isIP } from 'node:net'
import { networkInterfaces } from 'node:os'
import { dirname } from 'node:path'
import { invalid } from '../../system/invalid.ts'
import { ipOf, type Listener } from './ports.ts'

const NET_BIND_SERVICE = 1n << 10n
const USER = process.getuid ? `user ${process.getuid()}` : 'this user'

/** Rejects with SEATA_OPTION_INVALID. */
export async function checkListener({ host, port, purpose, hostFrom, portFrom }: Listener): Promise<void> {
  const ip = await ipOf(host)
  if (!isIP(ip) || !canListenOn(ip))
    throw invalid(
      `${host} is not an address of this machine: change ${hostFrom} to one that is, or to 0.0.0.0. ` +
        'The address that others are told is --advertise'
    )
  const lowest = lowestPort()
  if (port !== 0 && port < lowest)
    throw invalid(`${USER} may not open port ${port} for ${purpose}: change ${portFrom} to a port from ${lowest} on`)
}

function canListenOn(ip: string): boolean {
  const family = isIP(ip) === 6 ? 'ipv6' : 'ipv4'
  // It compares addresses however they are spelt.
  const own = new BlockList()
  own.addAddress('0.0.0.0')
  own.addAddress('::', 'ipv6')
  if (process.platform !== 'darwin') own.addSubnet('127.0.0.0', 8)
  for (const one of Object.values(networkInterfaces()).flatMap((list) => list ?? []))
    own.addAddress(one.address, one.family === 'IPv6' ? 'ipv6' : 'ipv4')
  return own.check(ip, family) || Number(ofLinux(`sys/net/${family}/ip_nonlocal_bind`)) === 1
}

function lowestPort(): number {
  const [, capabilities = '0'] = /^CapEff:\s*(\w+)/m.exec(ofLinux('self/status')) ?? []
  return BigInt(`0x${capabilities}`) & NET_BIND_SERVICE ? 0 : Number(ofLinux('sys/net/ipv4/ip_unprivileged_port_start'))
}

/** Empty on other systems. */
function ofLinux(path: string): string {
  try {
    return readFileSync(`/proc/${path}`, 'utf8')
  } catch {
    return ''
  }
}

/** Throws SEATA_OPTION_INVALID unless this user can write in the folder, or create it. */
export function checkFolder(folder: string, setting: string): void {
  let nearest = folder
  while (!hasEntry(nearest) && nearest !== dirname(nearest)) nearest = dirname(nearest)
  if (!existsSync(nearest) || !statSync(nearest).isDirectory())
    throw invalid(`${nearest} is not a folder: put one there, or change ${setting}`)
  checkAccess(nearest, constants.W_OK | constants.X_OK, setting)
}

/** Throws SEATA_OPTION_INVALID. */
export function checkReadable(file: string, setting: string): void {
  try {
    accessSync(file, constants.R_OK)
  } catch (error) {
    const isMissing = (error as NodeJS.ErrnoException).code !== 'EACCES'
    const why = isMissing ? `${file} does not exist: create it` : `${USER} may not read ${file}: change its permissions`
    throw invalid(`${why}, or change ${setting}`)
  }
  // Docker creates a folder if the file that it should mount is missing.
  if (statSync(file).isDirectory()) throw invalid(`${file} is a folder: put a file there, or change ${setting}`)
}

/** Also true for a link that leads nowhere. */
function hasEntry(path: string): boolean {
  try {
    return Boolean(lstatSync(path))
  } catch {
    return false
  }
}

/** Throws SEATA_OPTION_INVALID. */
export function checkAccess(path: string, mode: number, setting: string): void {
  try {
    accessSync(path, mode)
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'EROFS')
      throw invalid(`${path} is on a read-only file system: mount a writable volume, or change ${setting}`)
    throw invalid(`${USER} may not write to ${path}: change its owner or permissions, or change ${setting}`)
  }
}
