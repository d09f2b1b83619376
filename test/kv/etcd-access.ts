// Certificates of nodes and services from one authority, and what each of them may do at a managed etcd.
import { writeFileSync } from 'node:fs'
import { get } from 'node:https'
import { join } from 'node:path'
import { callEtcd } from '../../plugin/managed-etcd/grpc.ts'
import { formatAddress, parseAddress } from '../../tc-core/base/address.ts'
import { readTlsFiles, type TlsFiles } from '../../tc-core/storage/common/tls-files.ts'
import { createCertificate } from '../plugin/security/tls/certificates.ts'
import { PATIENCE_MS } from '../support/eventually.ts'
import type { ManagedNodes } from './managed.ts'

const authority = createCertificate({ name: 'authority', names: [] })

export function issue({ folder }: ManagedNodes, name: string, names: readonly string[]): Required<TlsFiles> {
  const { cert, key } = createCertificate({ name, names, by: authority })
  const write = (file: string, text: string) => {
    writeFileSync(join(folder, file), text)
    return join(folder, file)
  }
  return {
    cert: write(`${name}.pem`, cert),
    key: write(`${name}.key`, key),
    ca: write(`${name}-ca.pem`, authority.cert)
  }
}

export function flagsOf(files: TlsFiles): string[] {
  return [...Object.entries(files).flatMap(([name, path]) => [`--tls-${name}`, path]), '--tls', 'verified']
}

/** The ports of a node's etcd that serve the holder of a certificate. */
export async function openPorts(nodes: ManagedNodes, name: string, files: TlsFiles): Promise<string[]> {
  const { host, port } = parseAddress(nodes.client(name))!
  const ports = { client: port, peer: port + 1_000 }
  const open: string[] = []
  for (const [kind, port] of Object.entries(ports)) {
    if (await answers(formatAddress({ address: host, port }), files)) open.push(kind)
  }
  return open
}

function answers(address: string, files: TlsFiles): Promise<boolean> {
  return new Promise((resolve) => {
    get(`https://${address}/version`, { ...readTlsFiles(files), agent: false }, (response) =>
      resolve(response.resume().statusCode === 200)
    ).on('error', () => resolve(false))
  })
}

/** Whether the holder of a certificate can read the store. */
export function canRead(nodes: ManagedNodes, name: string, files: TlsFiles): Promise<boolean> {
  return callEtcd(nodes.client(name), files, 'KV/Range', { key: Buffer.of(0) }, PATIENCE_MS).then(
    () => true,
    () => false
  )
}
