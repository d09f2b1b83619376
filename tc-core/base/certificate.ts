// Who the other end of an encrypted connection is, as its certificate says.
import { type PeerCertificate as PeerCertificateOfNode, TLSSocket } from 'node:tls'
import type { ByteStream } from './runtime.ts'

export interface PeerCertificate {
  /** The common name (CN) of the subject; empty if there is none. */
  readonly commonName: string
  readonly dnsNames: readonly string[]
}

const ALTERNATIVE_NAME = /([^:,]+):("(?:[^"\\]|\\.)*"|[^,]*)(?:, |$)/g

/** Null without a certificate that was verified. */
export function certificateOf(stream: ByteStream): PeerCertificate | null {
  if (stream.carrier) return certificateOf(stream.carrier)
  if (!(stream instanceof TLSSocket) || !stream.authorized) return null
  // Null when the connection has just ended. Its last input may still be read then.
  const certificate = stream.getPeerCertificate() as PeerCertificateOfNode | null
  // A resumed session without any certificate counts as authorized too. Then there is no subject.
  if (!certificate?.subject) return null
  const { subject, subjectaltname } = certificate
  return { commonName: [subject.CN ?? ''].flat()[0] ?? '', dnsNames: dnsNamesIn(subjectaltname) }
}

/** When a certificate begins and expires (Unix ms). */
export interface Validity {
  readonly certificateStart: number
  readonly certificateEnd: number
}

export function validityOf(certificate: PeerCertificateOfNode | null): Validity | undefined {
  const certificateStart = Math.max(0, Date.parse(certificate?.valid_from ?? '') || 0)
  const certificateEnd = Date.parse(certificate?.valid_to ?? '')
  return certificateEnd ? { certificateStart, certificateEnd } : undefined
}

/** The validity of the certificate at the other end of a connection; undefined if it is not encrypted. */
export function peerValidityOf(socket: unknown): Validity | undefined {
  return socket instanceof TLSSocket ? validityOf(socket.getPeerCertificate()) : undefined
}

/**
 * @param text the alternative names of a certificate as Node.js writes them. It puts a name with special characters
 * into quotes, so that it cannot look like several names; such a name is left out.
 */
export function dnsNamesIn(text = ''): string[] {
  const names = [...text.matchAll(ALTERNATIVE_NAME)]
  return names.flatMap(([, kind, name]) => (kind === 'DNS' && !name!.startsWith('"') ? [name!] : []))
}
