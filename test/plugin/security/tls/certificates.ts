// Certificates for tests. TLS tests need them, and there may be no tool on the machine to create them.
import { generateKeyPairSync, type KeyObject, sign } from 'node:crypto'
import { isIP } from 'node:net'

const INTEGER = 0x02
const BITS = 0x03
const OCTETS = 0x04
const TEXT = 0x0c
const TIME = 0x17
const SEQUENCE = 0x30
const SET = 0x31
const ECDSA_SHA256 = der(SEQUENCE, hex('06082a8648ce3d040302'))
const RSA_SHA256 = der(SEQUENCE, hex('06092a864886f70d01010b'), hex('0500'))
const COMMON_NAME = hex('0603550403')
const ALT_NAMES = hex('0603551d11')
const CONSTRAINTS = hex('0603551d13')
const TRUE = hex('0101ff')
const DAY_MS = 24 * 60 * 60 * 1000

export interface Certificate {
  /** PEM */
  readonly cert: string
  readonly key: string
  readonly name: string
  readonly privateKey: KeyObject
}

export interface CertificateOptions {
  readonly name?: string
  /** DNS names and IP addresses. */
  readonly names?: readonly string[]
  /** Who signs it; by default, it signs itself. */
  readonly by?: Certificate
  readonly isAuthority?: boolean
  /** From now on; negative: it has expired. */
  readonly days?: number
  /** Days since it was issued. */
  readonly age?: number
  readonly type?: 'ec' | 'rsa'
}

export function createCertificate({
  name = 'test',
  names = ['127.0.0.1', 'localhost'],
  by,
  isAuthority = by === undefined,
  days = 365,
  age = 365,
  type = 'ec'
}: CertificateOptions = {}): Certificate {
  const { privateKey, publicKey } =
    type === 'ec'
      ? generateKeyPairSync('ec', { namedCurve: 'P-256' })
      : generateKeyPairSync('rsa', { modulusLength: 2048 })
  const signer = by?.privateKey ?? privateKey
  const algorithm = signer.asymmetricKeyType === 'ec' ? ECDSA_SHA256 : RSA_SHA256
  const altNames = names.map((one) => (isIP(one) ? der(0x87, addressBytes(one)) : der(0x82, Buffer.from(one))))
  const extensions = der(
    SEQUENCE,
    ...(names.length > 0 ? [der(SEQUENCE, ALT_NAMES, der(OCTETS, der(SEQUENCE, ...altNames)))] : []),
    der(SEQUENCE, CONSTRAINTS, TRUE, der(OCTETS, der(SEQUENCE, ...(isAuthority ? [TRUE] : []))))
  )
  const body = der(
    SEQUENCE,
    der(0xa0, der(INTEGER, Buffer.from([2]))),
    der(INTEGER, Buffer.from([1, ...crypto.getRandomValues(new Uint8Array(8))])),
    algorithm,
    nameOf(by?.name ?? name),
    der(SEQUENCE, time(-age), time(days)),
    nameOf(name),
    publicKey.export({ type: 'spki', format: 'der' }),
    der(0xa3, extensions)
  )
  const signature = der(BITS, Buffer.from([0]), sign('sha256', body, signer))
  const cert = der(SEQUENCE, body, algorithm, signature).toString('base64')
  return {
    cert: `-----BEGIN CERTIFICATE-----\n${cert.replace(/.{64}(?!$)/g, '$&\n')}\n-----END CERTIFICATE-----\n`,
    key: privateKey.export({ type: 'pkcs8', format: 'pem' }).toString(),
    name,
    privateKey
  }
}

function hex(text: string): Buffer {
  return Buffer.from(text, 'hex')
}

function der(tag: number, ...parts: readonly Buffer[]): Buffer {
  const body = Buffer.concat(parts)
  const n = body.length
  const length = n < 128 ? [n] : n < 256 ? [0x81, n] : [0x82, n >> 8, n & 255]
  return Buffer.concat([Buffer.from([tag, ...length]), body])
}

function nameOf(text: string): Buffer {
  return der(SEQUENCE, der(SET, der(SEQUENCE, COMMON_NAME, der(TEXT, Buffer.from(text)))))
}

function time(days: number): Buffer {
  const digits = new Date(Date.now() + days * DAY_MS).toISOString().replace(/\D/g, '')
  return der(TIME, Buffer.from(`${digits.slice(2, 14)}Z`))
}

function addressBytes(text: string): Buffer {
  return Buffer.from(text.split('.').map(Number))
}
