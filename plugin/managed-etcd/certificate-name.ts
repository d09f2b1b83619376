// Which certificates a managed etcd accepts. The authority in `tlsCa` also signs those of services, and etcd knows no cluster key. So etcd is told a name
// that the certificates of all nodes have, and refuses all others.
import { X509Certificate } from 'node:crypto'
import { isIP } from 'node:net'
import { connect } from 'node:tls'
import { parseAddress } from '../../tc-core/base/address.ts'
import { readTlsFiles, type TlsFiles } from '../../tc-core/storage/common/tls-files.ts'

const ASK_MS = 2_000

/** Another node, with its certificate if it answers. */
export interface OtherNode {
  readonly host: string
  readonly certificate: X509Certificate | null
}

/** As etcd checks it: only alternative names count. */
export function hasName(certificate: X509Certificate, name: string): boolean {
  const found = isIP(name)
    ? certificate.checkIP(name)
    : certificate.checkHost(name, { subject: 'never', partialWildcards: false })
  return found !== undefined
}

/**
 * A name in the certificates of all nodes; null if there is none. A wrong one would cut this member off from the others.
 * @param host of this node
 * @param former the name that was used last time
 */
export function commonName(
  own: X509Certificate,
  host: string,
  others: readonly OtherNode[],
  former?: string
): string | null {
  const listed = [...(own.subjectAltName ?? '').matchAll(/(?:^|, )DNS:([\w.-]+)(?=,|$)/g)].map(([, name]) => name!)
  const hosts = [host, ...others.map((other) => other.host)]
  // If our certificate has the address of a node that does not answer, that one probably has all addresses too. Its other names may be its own.
  const isAt = ({ host, certificate }: OtherNode, name: string) =>
    certificate ? hasName(certificate, name) : name === former || (hosts.includes(name) && hasName(own, host))
  // The sort is stable: the former name is kept unless the certificates now have a better one.
  const candidates = [...(former === undefined ? [] : [former]), ...hosts, ...listed]
  candidates.sort((a, b) => rankOf(a) - rankOf(b))
  return candidates.find((name) => hasName(own, name) && others.every((other) => isAt(other, name))) ?? null
}

/** The certificate of a service is most likely to have a loopback name too, and then the address of a machine that it shares with a node. */
function rankOf(name: string): number {
  if (isLoopback(name)) return 2
  return isIP(name) ? 1 : 0
}

function isLoopback(name: string): boolean {
  return name === 'localhost' || name === '::1' || name.startsWith('127.')
}

/** Whether a name keeps services out. Many tools put a loopback name into every certificate, so it tells nothing about a node on another address. */
export function identifiesNodes(name: string, host: string): boolean {
  return !isLoopback(name) || isLoopback(host)
}

/** Looks at the certificate of the etcd or the waiting node at `address`. One that is not trusted counts as no answer. */
export function otherNodeAt(address: string, files: TlsFiles): Promise<OtherNode> {
  const { host, port } = parseAddress(address)!
  return new Promise((resolve) => {
    const end = (certificate: X509Certificate | null) => {
      resolve({ host, certificate })
      socket.destroy()
    }
    const socket = connect({ host, port, ...readTlsFiles(files) }, () => end(socket.getPeerX509Certificate() ?? null))
    socket.on('error', () => end(null)).setTimeout(ASK_MS, () => end(null))
  })
}

/** etcd needs it first in its file. */
export function ownCertificate(files: TlsFiles): X509Certificate {
  return new X509Certificate(readTlsFiles(files).cert!)
}
