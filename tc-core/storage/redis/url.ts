// Parses the URL of a Redis store: nodes, credentials, TLS and options. It also provides the URL without secrets.

import { SeataError } from '../../base/errors.ts'
import { CUT_IN_LOGIN, mayBeCutInLogin, withoutLogin } from '../../base/secrets.ts'
import { TLS_OPTIONS, type TlsFiles, tlsFilesIn } from '../common/tls-files.ts'

export interface RedisAddress {
  /** The URL without user and password. */
  readonly url: string
  /** HOST:PORT of each node; IPv6 addresses without brackets. */
  readonly nodes: readonly string[]
  readonly username: string | undefined
  readonly password: string | undefined
  readonly tls: TlsFiles | null
  /** The guarantee for reads that the user states in the URL; null if the URL says nothing. */
  readonly reads: 'linearizable' | 'stale' | null
  readonly connections: number
  /** The user states that the service keeps confirmed writes in a log of its own, whatever INFO says. */
  readonly isDurable?: true
}

const FORM = /^(rediss?):\/\/(?:(.*)@)?([^@/?]+)(?:\/(\d*))?(?:\?(.*))?$/s
const NODE = /^(?:\[([0-9A-Fa-f:.]+)\]|([^:=[\]\s]+))(?::(\d{1,5}))?$/
const STANDARD_PORT = '6379'
/**
 * Connections to the leader. Some engines execute only one command of a connection at a time; there, one connection per fragment is best, and 8 cost
 * a server nothing. Each is opened when a lane first needs it.
 */
const STANDARD_CONNECTIONS = 8
const MAX_CONNECTIONS = 64
const OPTIONS: readonly string[] = ['reads', 'durable', 'connections', ...TLS_OPTIONS]

/** Parses `redis[s]://[USER:PASSWORD@]HOST:PORT[,HOST:PORT…][?OPTIONS]`. Throws SEATA_STORE_OPEN_FAILED. */
export function parseRedisUrl(text: string): RedisAddress {
  const shown = withoutLogin(text)
  const refuse = (why: string, cause?: unknown) => new SeataError('SEATA_STORE_OPEN_FAILED', [shown, why], cause)
  if (mayBeCutInLogin(text)) throw refuse(CUT_IN_LOGIN)
  const form = FORM.exec(text)
  if (!form) throw refuse('the form is redis[s]://[USER:PASSWORD@]HOST:PORT[,HOST:PORT…]')
  const [, scheme, credentials, hosts, database, query = ''] = form
  if (Number(database ?? 0) !== 0) throw refuse('only database 0 is supported')
  const options = new URLSearchParams(query)
  for (const name of options.keys()) {
    if (!OPTIONS.includes(name)) throw refuse(`${name} is not one of the options ${OPTIONS.join(', ')}`)
  }
  const reads = options.get('reads')
  if (reads !== null && reads !== 'linearizable' && reads !== 'stale') {
    throw refuse('reads is linearizable or stale')
  }
  if ((options.get('durable') ?? 'yes') !== 'yes') throw refuse('durable can only be yes')
  const connections = Number(options.get('connections') ?? STANDARD_CONNECTIONS)
  if (!Number.isInteger(connections) || connections < 1 || connections > MAX_CONNECTIONS) {
    throw refuse(`connections is a number from 1 to ${MAX_CONNECTIONS}`)
  }
  const file = TLS_OPTIONS.find((name) => options.has(name))
  if (scheme === 'redis' && file) throw refuse(`${file} is for rediss:// only`)
  try {
    return {
      url: shown,
      nodes: hosts!.split(',').map(parseNode),
      ...parseCredentials(credentials),
      tls: scheme === 'redis' ? null : tlsFilesIn(options),
      reads,
      ...(options.has('durable') && { isDurable: true }),
      connections
    }
  } catch (error) {
    throw refuse((error as Error).message, error)
  }
}

function parseNode(text: string): string {
  const [, v6, name, port = STANDARD_PORT] = NODE.exec(text) ?? []
  const host = v6 ?? name
  if (!host || Number(port) < 1 || Number(port) > 65535) throw new Error(`${withoutLogin(text)} is not HOST:PORT`)
  return `${host}:${port}`
}

/** Refuses a user without a password, because it is probably a password whose colon is missing. */
function parseCredentials(text: string | undefined): Pick<RedisAddress, 'username' | 'password'> {
  if (text === undefined) return { username: undefined, password: undefined }
  const colon = text.indexOf(':')
  if (colon < 0 || colon === text.length - 1) throw new Error('a password is written :PASSWORD@ or USER:PASSWORD@')
  try {
    const [username, password] = [text.slice(0, colon), text.slice(colon + 1)].map(decodeURIComponent)
    return { username: username || undefined, password }
  } catch {
    throw new Error('user and password are percent-encoded') // without the decoder's message, which may quote them
  }
}

/** Splits HOST:PORT. */
export function splitNode(node: string): { host: string; port: number } {
  const colon = node.lastIndexOf(':')
  return { host: node.slice(0, colon), port: Number(node.slice(colon + 1)) }
}
