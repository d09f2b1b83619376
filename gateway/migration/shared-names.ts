// Clients send a new transaction to any server that their registry lists. A Java server that is listed beside our
// gateways would go on granting rows after a move.
import { parseAddress } from '../../tc-core/base/address.ts'
import { KINDS } from '../discovery/registry/kinds.ts'
import { type RegistryUrl, seataAddress, withoutSecrets } from '../discovery/registry/registry.ts'
import { withResolved } from '../discovery/registry/resolve.ts'
import { parseRegistryUrl } from '../discovery/registry/url.ts'

/**
 * Why no group may leave the Java servers, with the way forward. A Java server may register another address than that
 * in `upstream`, so every entry counts that is not ours.
 * @param gateways the addresses that our gateways register
 */
export async function objectionsOf(
  registries: readonly string[],
  gateways: () => readonly string[]
): Promise<string[]> {
  const objectionOf = async (url: RegistryUrl) => {
    const listed = await KINDS[url.kind]!.list(url).catch((error: Error) => error)
    if (listed instanceof Error) return doubtOf(url, withoutSecrets(listed.message, url))
    // A registry that has just restarted is empty, and Consul silently leaves out what a token may not read.
    if (listed.length === 0) return doubtOf(url, 'it does not even list our gateways')
    const own = (await withResolved(gateways().flatMap((address) => parseAddress(address) ?? []))).map(seataAddress)
    const others = listed.filter((address) => !own.includes(address))
    return others.length === 0 ? [] : refusalOf(url, others)
  }
  return (await Promise.all(registries.flatMap(parseRegistryUrl).map(objectionOf))).flat()
}

function doubtOf({ kind, shown }: RegistryUrl, reason: string): string {
  const right = kind === 'consul' ? ' (node:read)' : ''
  return (
    `${shown} does not tell whether clients still find the Java servers there: ${reason}. ` +
    `Check that the gateways may read this registry${right}, and try again`
  )
}

function refusalOf({ kind, shown }: RegistryUrl, others: readonly string[]): string {
  const [option, setting] = kind === 'seata' ? ['namespace', 'registry.seata.namespace'] : ['cluster', 'vgroupMapping']
  return (
    `${shown} lists ${others.join(', ')} under the name of our gateways, so after the move both would grant the same rows. ` +
    `Take the Java servers out of this registry, or give the gateways a --registry URL with ${option}=NEW, and set ` +
    `${setting} to NEW in all applications. If the entry is from a gateway that has crashed, wait until it expires`
  )
}
