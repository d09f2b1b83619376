// Reads the certificate and key of this process, and the authorities that it trusts, from PEM files. It accepts the
// usual variants of such files.
import { constants, createPrivateKey, type KeyObject, X509Certificate } from 'node:crypto'
import { createSecureContext, type SecureContext, type SecureContextOptions } from 'node:tls'
import { renewalTime } from '../../../tc-core/base/limits.ts'
import { decoded } from '../../config/files/text.ts'

/** The deadlines of a set of certificates, in Unix ms. */
export interface Deadlines {
  /** When the first of the certificates expires. */
  readonly expires: number
  /** The earliest time at which one of the certificates is due for renewal. */
  readonly renewAt: number
}

export function deadlinesOf(all: readonly X509Certificate[]): Deadlines {
  return {
    expires: Math.min(...all.map(({ validTo }) => Date.parse(validTo))),
    renewAt: Math.min(...all.map(({ validFrom, validTo }) => renewalTime(Date.parse(validFrom), Date.parse(validTo))))
  }
}

export interface Identity extends Deadlines {
  readonly options: SecureContextOptions
  /** The context for connections that this process opens. */
  readonly context: SecureContext
  /** The certificate of this process; null if it has none, and only verifies the other end. */
  readonly certificate: X509Certificate | null
}

/**
 * Parses the files, which may be the same one, and throws an error that says what is wrong. Without `ca`, the
 * authorities that Node.js trusts are used.
 */
export function readIdentity(cert: Buffer | null, key: Buffer | null, ca: Buffer | null): Identity {
  const trusted = ca && certificatesIn(ca, 'the file of the authorities')
  const own = cert && key ? readOwn(cert, key) : null
  const options: SecureContextOptions = {
    minVersion: 'TLSv1.2',
    // TLS 1.2 allows another handshake later, with another certificate than the one that was verified.
    secureOptions: constants.SSL_OP_NO_RENEGOTIATION,
    ...(own && { cert: own.chain.map(String).join(''), key: own.pem }),
    // An authority that was itself signed by another one needs no further certificate.
    ...(trusted && { ca: trusted.map(String), allowPartialTrustChain: true })
  }
  return {
    options,
    context: createSecureContext(options),
    certificate: own?.chain[0] ?? null,
    ...deadlinesOf(own?.chain ?? [])
  }
}

/** The certificate that belongs to the key comes first, wherever it is in the file. */
function readOwn(cert: Buffer, key: Buffer): { chain: X509Certificate[]; pem: string } {
  const certificates = certificatesIn(cert, 'the file of the certificate')
  const pem = blocksIn(key, /PRIVATE KEY$/)[0]
  if (pem === undefined) throw new Error('the file of the key has no private key in PEM format')
  const privateKey = readKey(pem)
  const own = certificates.find((one) => one.checkPrivateKey(privateKey))
  if (!own) throw new Error('the key does not belong to the certificate')
  return { chain: [own, ...certificates.filter((one) => one !== own)], pem }
}

function readKey(pem: string): KeyObject {
  if (/ENCRYPTED/.test(pem))
    throw new Error('the key is encrypted: write it without a passphrase with openssl pkey -in FILE -out FILE')
  return createPrivateKey(pem)
}

export function certificatesIn(file: Buffer, what: string): X509Certificate[] {
  const certificates = blocksIn(file, /CERTIFICATE$/).map((pem) => new X509Certificate(pem))
  if (certificates.length === 0) throw new Error(`${what} has no certificate in PEM format`)
  // Otherwise a file that is only half written would be used, without the rest of the chain or some authorities.
  if ((decoded(file).match(/^\uFEFF?-----BEGIN/gm)?.length ?? 0) > blocksIn(file, /./).length)
    throw new Error(`${what} is incomplete: a block has no end`)
  return certificates
}

/**
 * The PEM blocks of one kind. Everything else is skipped, such as a byte order mark, descriptions, and parameters of a
 * curve.
 */
function blocksIn(file: Buffer, kind: RegExp): string[] {
  const blocks = decoded(file).matchAll(/-----BEGIN ([A-Z0-9 ]+)-----[^-]+(?:-[^-]+)*-----END \1-----/g)
  return [...blocks].flatMap(([block, name]) => (kind.test(name!) ? [`${block.replaceAll('\r', '')}\n`] : []))
}
