// The file of the option `participants`: the services that get phase two over HTTP. No message quotes a value, because
// URLs may be secrets too.
import { readFileSync } from 'node:fs'
import { urlToHttpOptions } from 'node:url'
import { bareSecret } from '../../tc-core/base/secrets.ts'
import { decoded, isUndecoded, NOT_DECODED } from '../config/files/text.ts'
import { parseYamlDocuments } from '../config/files/yaml-document.ts'

export interface Endpoint {
  readonly url: string
  /** Each callback is signed with every one of these keys. */
  readonly keys: readonly Buffer[]
  /** The timeout of one callback (ms). */
  readonly timeout: number
}

export interface ParticipantsFile {
  readonly endpoints: ReadonlyMap<string, Endpoint>
  readonly secretFiles: readonly string[]
}

export const MAX_PARTICIPANTS = 200
const MAX_SECRETS = 5
/** Standard Webhooks allows keys of these lengths. */
const MIN_KEY_BYTES = 24
const MAX_KEY_BYTES = 64
const DEFAULT_TIMEOUT_MS = 10_000
/** Coordinators wait 15 s for phase two. */
const MAX_TIMEOUT_MS = 14_000
const NAME = /^(?!whsec_)[a-z\d][\w.-]{0,49}$/i
const SECRET = /^whsec_([a-z\d+/]+={0,2})$/i
const KEYS = ['url', 'secrets', 'timeout']

/** Throws an error that says what is wrong. */
export function parseParticipants(bytes: Buffer): ParticipantsFile {
  const [document, second] = parseYamlDocuments(decoded(bytes))
  if (second) throw new Error('it has several documents: remove the line with ---')
  const content: unknown = document?.toJS()
  // A file is often emptied just before it is rewritten. That must not remove all participants.
  if (!isBlock(content)) throw new Error('it must have a block for each participant, or {} if there are none')
  const entries = Object.entries(content)
  if (entries.length > MAX_PARTICIPANTS) throw new Error(`it has more than ${MAX_PARTICIPANTS} participants`)
  if (!entries.every(([name]) => NAME.test(name)))
    throw new Error('the name of a participant must have 1 to 50 letters, digits, dots, dashes and underscores')
  const secretFiles: string[] = []
  return {
    endpoints: new Map(entries.map(([name, block]) => [name, endpointOf(name, block, secretFiles)])),
    secretFiles
  }
}

function endpointOf(name: string, block: unknown, secretFiles: string[]): Endpoint {
  if (!isBlock(block) || !Object.keys(block).every((key) => KEYS.includes(key)))
    throw new Error(`${name} must be a block with only these keys: ${KEYS.join(', ')}`)
  const { url, secrets, timeout = DEFAULT_TIMEOUT_MS } = block
  if (typeof url !== 'string' || !/^https?:\/\//.test(url) || !URL.canParse(url))
    throw new Error(`${name}.url must be http://… or https://…`)
  if (!hasReadableLogin(url)) throw new Error(`the login in ${name}.url must be percent-encoded`)
  if (typeof timeout !== 'number' || !Number.isInteger(timeout) || timeout < 1 || timeout > MAX_TIMEOUT_MS)
    throw new Error(`${name}.timeout must be a whole number of milliseconds, 1 to ${MAX_TIMEOUT_MS}`)
  if (!Array.isArray(secrets) || secrets.length === 0 || secrets.length > MAX_SECRETS)
    throw new Error(`${name}.secrets must be a list of 1 to ${MAX_SECRETS} secrets`)
  const keys = secrets.map((source, i) => {
    const place = `secret ${i + 1} of ${name}`
    return keyOf(place, readSecret(place, source, secretFiles))
  })
  return { url, keys, timeout }
}

/** Node.js would fail on a stray % at every callback. */
function hasReadableLogin(url: string): boolean {
  try {
    urlToHttpOptions(new URL(url))
    return true
  } catch {
    return false
  }
}

function readSecret(place: string, source: unknown, secretFiles: string[]): string {
  if (typeof source === 'string') return source
  const { variable, file } =
    isBlock(source) && Object.keys(source).length === 1 ? source : ({} as Record<string, unknown>)
  if (typeof variable === 'string') {
    if (!process.env[variable]) throw new Error(`the variable with ${place} is empty`)
    return process.env[variable]
  }
  if (typeof file !== 'string') throw new Error(`${place} must be a text, { variable: NAME } or { file: PATH }`)
  secretFiles.push(file)
  const secret = decoded(bytesOf(place, file))
  if (isUndecoded(secret)) throw new Error(`the file with ${place} ${NOT_DECODED}`)
  return secret
}

function bytesOf(place: string, file: string): Buffer {
  try {
    return readFileSync(file)
  } catch (error) {
    throw new Error(`the file with ${place} cannot be read: ${(error as NodeJS.ErrnoException).code}`)
  }
}

function keyOf(place: string, secret: string): Buffer {
  const key = Buffer.from(SECRET.exec(bareSecret(secret))?.[1] ?? '', 'base64')
  if (key.length >= MIN_KEY_BYTES && key.length <= MAX_KEY_BYTES) return key
  throw new Error(`${place} must be whsec_ followed by ${MIN_KEY_BYTES} to ${MAX_KEY_BYTES} bytes in base64`)
}

function isBlock(value: unknown): value is Record<string, unknown> {
  return typeof value === 'object' && value !== null && !Array.isArray(value)
}
