// Checks whether this machine would refuse a server its addresses, low ports, files and folders. The checks only read.
import { accessSync, constants, existsSync, lstatSync, readFileSync, statSync } from 'node:fs'
import { BlockList, isIP } from 'node:net'
import { networkInterfaces } from 'node:os'
import { dirname } from 'node:path'
import { invalid } from '../../system/invalid.ts'
import { ipOf, type Listener } from './ports.ts'

const NET_BIND_SERVICE = 1n << 10n
const USER = process.getuid ? `user ${process.getuid()}` : 'this user'

/** A start would fail here, but the settings may be right for another machine or user, as in a pipeline. */
export class NotHere extends Error {}

/** Rethrows the error about a missing program or package as NotHere. */
export function notInstalled({ message }: Error): never {
  throw new NotHere(message)
}

/**
 * Rejects with NotHere if the address is not one of this machine, or the port is too low for this user. It does not
 * check whether the port is free.
 */
export async function checkListener({ host, port, purpose, hostFrom, portFrom }: Listener): Promise<void> {
  const ip = await ipOf(host)
  if (!isIP(ip) || !canListenOn(ip))
    throw new NotHere(
      `${host} is not an address of this machine: change ${hostFrom} to one that is, or to 0.0.0.0. ` +
        'The address that others are told is --advertise'
    )
  const lowest = lowestPort()
  if (port !== 0 && port < lowest)
    throw new NotHere(
      `${USER} may not open port ${port} for ${purpose}: change ${portFrom} to a port from ${lowest} on`
    )
}

function canListenOn(ip: string): boolean {
  const family = isIP(ip) === 6 ? 'ipv6' : 'ipv4'
  // A BlockList compares addresses however they are spelt.
  const own = new BlockList()
  own.addAddress('0.0.0.0')
  own.addAddress('::', 'ipv6')
  if (process.platform !== 'darwin') own.addSubnet('127.0.0.0', 8)
  for (const one of Object.values(networkInterfaces()).flatMap((list) => list ?? []))
    own.addAddress(one.address, one.family === 'IPv6' ? 'ipv6' : 'ipv4')
  return own.check(ip, family) || Number(readProc(`sys/net/${family}/ip_nonlocal_bind`)) === 1
}

function lowestPort(): number {
  const [, capabilities = '0'] = /^CapEff:\s*(\w+)/m.exec(readProc('self/status')) ?? []
  return BigInt(`0x${capabilities}`) & NET_BIND_SERVICE
    ? 0
    : Number(readProc('sys/net/ipv4/ip_unprivileged_port_start'))
}

/** Reads a file below /proc; empty on other systems. */
function readProc(path: string): string {
  try {
    return readFileSync(`/proc/${path}`, 'utf8')
  } catch {
    return ''
  }
}

/** Throws SEATA_OPTION_INVALID or NotHere unless this user can write in the folder, or create it. */
export function checkFolder(folder: string, setting: string): void {
  let nearest = folder
  while (!hasEntry(nearest) && nearest !== dirname(nearest)) nearest = dirname(nearest)
  if (!existsSync(nearest))
    throw new NotHere(`${USER} cannot follow the link ${nearest}: repair it, or change ${setting}`)
  if (!statSync(nearest).isDirectory()) throw invalid(`${nearest} is not a folder: put one there, or change ${setting}`)
  const mode = constants.W_OK | constants.X_OK
  if (nearest === folder) return checkAccess(folder, mode, setting)
  const why = whyUnwritable(nearest, mode, setting)
  if (why) throw new NotHere(why)
}

/** Throws SEATA_OPTION_INVALID unless the path is a file that this user can read. */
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

/** Whether the path exists. Unlike `existsSync`, this is also true for a dangling link. */
function hasEntry(path: string): boolean {
  try {
    return Boolean(lstatSync(path))
  } catch {
    return false
  }
}

/**
 * Throws if this user lacks the access `mode` to the path. The error is NotHere if the owner is neither root nor this
 * user, because the server may run as that owner. Otherwise it is SEATA_OPTION_INVALID.
 */
export function checkAccess(path: string, mode: number, setting: string): void {
  const why = whyUnwritable(path, mode, setting)
  if (why) throw [0, process.getuid?.()].includes(statSync(path).uid) ? invalid(why) : new NotHere(why)
}

function whyUnwritable(path: string, mode: number, setting: string): string | null {
  try {
    accessSync(path, mode)
    return null
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === 'EROFS'
      ? `${path} is on a read-only file system: mount a writable volume, or change ${setting}`
      : `${USER} may not write to ${path}: change its owner or permissions, or change ${setting}`
  }
}
