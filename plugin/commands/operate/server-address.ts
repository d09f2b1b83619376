// Finds the process that a command asks: at `--at`, at SEATA_AT, or at the default ports of this machine.
import { requestPeer } from '../../../gateway/http/peer-fetch.ts'
import { fieldsOf, reasonOf } from '../../../tc-core/base/http-client.ts'
import { type Credentials, headersOf } from './credentials.ts'
import { send, urlAt } from './requests.ts'

export const DEFAULT_ADDRESSES = { gateway: '127.0.0.1:7091', node: '127.0.0.1:7191' }
const PROBE_TIMEOUT_MS = 2_000
/** A command fails without this answer, so it waits as long as for any other. */
const DETAIL_TIMEOUT_MS = 15_000

/** Called at the first request, so that mistakes in the arguments are reported without one. */
export type FindServer = () => Promise<string>

/** @param preferred the kind of process that is asked if both run on this machine */
export function serverOf(
  at: string | undefined,
  env: NodeJS.ProcessEnv,
  preferred: keyof typeof DEFAULT_ADDRESSES,
  defaults = DEFAULT_ADDRESSES
): FindServer {
  const given = at ?? (env.SEATA_AT || undefined)
  if (given !== undefined) {
    urlAt(given, at === undefined ? 'SEATA_AT' : '--at')
    return async () => given
  }
  let found: Promise<string> | undefined
  const find = async () => {
    const address = await firstListening([...new Set([defaults[preferred], defaults.gateway, defaults.node])])
    if (address !== undefined) return address
    throw new Error(
      `nothing answers at ${defaults.gateway} or ${defaults.node}: name a gateway or node with --at or SEATA_AT`
    )
  }
  return () => (found ??= find())
}

/** The gateway behind a node; null if the process at this address is no node. */
export async function gatewayOfNode(at: string, credentials: Credentials): Promise<string | null> {
  const url = `${urlAt(at)}/health/detail`
  const headers = headersOf(credentials, new URL(url).pathname, 'GET')
  const { gatewayAddresses: addresses } = fieldsOf(
    (await send(at, url, { headers, timeoutMs: DETAIL_TIMEOUT_MS })).text
  )
  if (!Array.isArray(addresses)) return null
  const gateway = await firstListening(
    addresses.map((address) => `${at.startsWith('https:') ? 'https://' : ''}${address}`)
  )
  if (gateway === undefined) throw new Error(`${at} is a node, and no gateway of its cluster answers`)
  return gateway
}

/** Only a refused or impossible connection rules an address out. After other failures, the request itself reports the reason. */
async function firstListening(addresses: readonly string[]): Promise<string | undefined> {
  for (const address of addresses) {
    const error = await requestPeer(`${urlAt(address)}/health`, { timeoutMs: PROBE_TIMEOUT_MS }).then(
      () => '',
      reasonOf
    )
    if (!/ECONNREFUSED|EHOSTUNREACH|ENETUNREACH|ENOTFOUND/.test(error)) return address
  }
  return undefined
}
