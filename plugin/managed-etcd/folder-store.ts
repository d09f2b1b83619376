// Reaches the data in the folder of `--kv etcd:DIR` without being its node: through the running members, or through an
// etcd of its own.
import { randomUUID } from 'node:crypto'
import { once } from 'node:events'
import { cpSync, mkdtempSync, rmSync } from 'node:fs'
import { type AddressInfo, createServer } from 'node:net'
import { join, resolve } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { SeataError } from '../../tc-core/base/errors.ts'
import type { TlsFiles } from '../../tc-core/storage/common/tls-files.ts'
import type { Config } from '../config/config.ts'
import { argumentsOf, environmentFor } from './arguments.ts'
import { Folder, type Notes } from './folder.ts'
import { callEtcd } from './grpc.ts'
import { storeUrl } from './managed-etcd.ts'
import { type EtcdMembers, MemberClient } from './members.ts'
import { commandOf, endWithThisProcess, lastError, launch, stop } from './process.ts'

/** Registers a cleanup. The cleanups run at the end, in reverse order. */
export type Defer = (undo: () => void | Promise<void>) => void

const POLL_MS = 100
/** Enough for an election (ms). */
const READ_MS = 10_000

/**
 * For a backup. Resolves with the URL of the store, and the certificate for further groups of members.
 * @param prefix the start of the path of a temporary folder. If no member runs, the data is copied there, because the
 * original must stay a member of its cluster. Null if a copy is of no use, because the command writes
 */
export async function reachFolder(
  path: string,
  prefix: string | null,
  defer: Defer,
  warn: (text: string) => void
): Promise<{ url: string; tls: TlsFiles | null }> {
  const refuse = (why: string) => new SeataError('SEATA_STORE_OPEN_FAILED', [`etcd:${path}`, why])
  const { notes, hasData } = Folder.look(path)
  const tls = tlsIn(notes)
  const clients = clientsIn(notes)
  if (await isServing(clients, tls)) return { url: storeUrl(tls, clients, notes.member?.cluster ?? null), tls }
  if (prefix === null)
    throw refuse('its etcd does not answer, and this command has to write there: start the nodes, without gateways')
  if (!hasData) throw refuse('the folder has no data of etcd')
  if (notes.etcd && (await commandOf(notes.etcd.pid))?.includes('--data-dir='))
    throw refuse('its etcd runs, but does not answer or has no majority. Stop this node to back up what its folder has')
  if (clients.length > 1)
    warn('no member of etcd answers, so this folder is read. Nodes that stopped later may have newer data')
  const scratch = mkdtempSync(prefix)
  defer(() => rmSync(scratch, { recursive: true, force: true }))
  cpSync(join(path, 'member'), join(scratch, 'member'), { recursive: true })
  return { url: (await runAlone(scratch, ['--force-new-cluster'], defer)).url, tls }
}

/** The URL of the running members. */
export async function servingUrl(path: string): Promise<string> {
  const { notes } = Folder.look(path)
  const [tls, clients] = [tlsIn(notes), clientsIn(notes)]
  if (await isServing(clients, tls)) return storeUrl(tls, clients, notes.member?.cluster ?? null)
  throw new SeataError('SEATA_STORE_OPEN_FAILED', [
    `etcd:${path}`,
    'its etcd does not run, or has no majority: start the nodes, or read etcd.log in their folders'
  ])
}

/** Returns `host:port` of the members, this node's member first. */
export function clientsIn(notes: Notes): string[] {
  const own = flagIn(notes, 'advertise-client-urls')
  return [...new Set([...(own ? [new URL(own).host] : []), ...(notes.clients ?? [])])]
}

/**
 * Whether the members can serve a read, which needs a majority. It avoids MemberClient, which would first ask over
 * HTTP, for which only servers have their certificate.
 */
export function isServing(clients: readonly string[], tls: TlsFiles | null): Promise<boolean> {
  const reads = clients.map((client) => callEtcd(client, tls, 'KV/Range', { key: Buffer.of(0) }, READ_MS))
  return Promise.any(reads).then(
    () => true,
    () => false
  )
}

/**
 * For a restore: makes the folder that of the only member of a new cluster, which the other nodes will join. Resolves
 * with the URL of the store.
 */
export async function createFolder(path: string, defer: Defer): Promise<string> {
  const { notes, hasData } = Folder.look(path)
  if (notes.etcd || notes.clients || (hasData && !notes.isRestored))
    throw new SeataError('SEATA_RESTORE_FAILED', [`etcd:${path} is not empty: a node has used this folder`])
  const folder = await Folder.open(path)
  defer(() => folder.note({ node: undefined }))
  folder.note({ isRestored: true })
  const { url, members } = await runAlone(path, [`--initial-cluster-token=${randomUUID()}`], defer)
  folder.note({ member: { cluster: members.cluster, id: members.asked } })
  return url
}

/** Runs etcd on free ports of this machine. Resolves when it serves. */
export async function runAlone(
  folder: string,
  more: string[],
  defer: Defer,
  name = 'restored'
): Promise<{ url: string; members: EtcdMembers }> {
  const [client, peer] = (await freeAddresses(2)) as [string, string]
  const topology = { ip: '127.0.0.1', own: { link: '', client, peer }, others: [], isShared: false, founders: [] }
  const args = argumentsOf({ tlsCert: '' } as Config, name, topology, folder)
  const log = join(folder, 'etcd.log')
  const etcd = await launch([...args, `--initial-cluster=${name}=http://${peer}`, ...more], environmentFor(args), log)
  endWithThisProcess(etcd)
  let hasEnded = false
  void etcd.ended.then(() => (hasEnded = true))
  defer(() => (hasEnded ? undefined : stop(etcd)))
  for (const asker = new MemberClient(null); !hasEnded; await sleep(POLL_MS)) {
    const members = await asker.readMembers([client])
    if (members) return { url: `etcd://${client}?cluster=${members.cluster}`, members }
  }
  throw new SeataError('SEATA_STORE_OPEN_FAILED', [`etcd:${folder}`, `etcd has ended: ${lastError(etcd, log)}`])
}

async function freeAddresses(count: number): Promise<string[]> {
  const servers = Array.from({ length: count }, () => createServer().listen(0, '127.0.0.1'))
  await Promise.all(servers.map((server) => once(server, 'listening')))
  const addresses = servers.map((server) => `127.0.0.1:${(server.address() as AddressInfo).port}`)
  await Promise.all(servers.map((server) => once(server.close(), 'close')))
  return addresses
}

export function flagIn({ etcd }: Notes, name: string): string | undefined {
  return etcd?.args.find((arg) => arg.startsWith(`--${name}=`))?.slice(name.length + 3)
}

/** The certificate of the node. */
export function tlsIn(notes: Notes): TlsFiles | null {
  const [cert, key, ca] = ['cert-file', 'key-file', 'trusted-ca-file'].map((name) => {
    const file = flagIn(notes, name)
    return file && resolve(notes.etcd?.cwd ?? '', file)
  })
  return cert && key ? { cert, key, ...(ca && { ca }) } : null
}
