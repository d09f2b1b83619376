// Seata's own NamingServer. It keeps nothing on disk and forgets a server after 90 s, so the entry is sent again and
// again. It knows which transaction groups a server serves, and clients ask for theirs.
import type { Address } from '../../../tc-core/base/address.ts'
import { type Clock, systemRuntime } from '../../../tc-core/base/runtime.ts'
import { type Answer, accepted, HttpServers, jsonOf } from './http.ts'
import { type Entry, type Registry, type RegistryUrl, seataAddress } from './registry.ts'

const PERIOD_MS = 5_000
/**
 * A conflict is reported for this many renewals, because it does not show in each: failed renewals are repeated faster
 * than the other cluster renews.
 */
const CONFLICT_RENEWALS = 5
const LOOK_MS = 100

interface Cluster {
  readonly clusterName: string
  readonly unitData?: readonly { readonly namingInstanceList: readonly { readonly transaction: Address }[] }[]
}

export function openNamingServer(url: RegistryUrl, { transaction, control }: Entry): Registry {
  const {
    namespace,
    cluster: clusterName,
    groups
  } = url.options as { namespace: string; cluster: string; groups: string }
  const servers = serversOf(url)
  // Seata's server invents a name at each start. With the same name, a gateway that was killed and restarted replaces
  // its old entry.
  const unit = seataAddress(transaction)
  const node = {
    control: { ...control, protocol: 'http' },
    transaction: { ...transaction, protocol: 'netty' },
    namespace,
    clusterName,
    unit,
    weight: 1,
    healthy: true,
    role: 'MEMBER',
    // The naming server takes a changed entry for new if its term is higher.
    term: Date.now(),
    metadata: {
      'cluster-type': 'default',
      vGroup: Object.fromEntries(groups.split(',').map((group) => [group, unit]))
    }
  }
  const send = async (path: string) => {
    const query = { namespace, clusterName, unit }
    succeeded(await servers.send({ method: 'POST', path: `/naming/v1/${path}`, query, json: node }))
  }
  let isWritten = false
  let conflict = { text: '', renewals: 0 }

  /**
   * A group belongs to the cluster that named it last, so another cluster shows only between two of our registrations.
   */
  async function checkConflicts(): Promise<void> {
    for (const vGroup of groups.split(',')) {
      const answer = await servers.send({ method: 'GET', path: '/naming/v1/discovery', query: { vGroup, namespace } })
      const { clusterList } = answer.status === 200 ? jsonOf(answer) : { clusterList: [] }
      const rival = Array.isArray(clusterList) && clusterList.find((one) => one?.clusterName !== clusterName)
      if (!rival) continue
      const text = `the cluster ${rival.clusterName} also registers the group ${vGroup}, so clients are sent to both in turn: use another namespace`
      conflict = { text, renewals: CONFLICT_RENEWALS }
    }
  }

  return {
    period: PERIOD_MS,
    async keep() {
      // A failed check must not prevent the renewal, which reports the failure if the server is down.
      if (isWritten) await checkConflicts().catch(() => {})
      await send('register')
      isWritten = true
      if (conflict.renewals-- > 0) throw new Error(conflict.text)
    },
    remove: () => send('unregister')
  }
}

/** Two clusters take a group from each other with every renewal, so this watches for a whole period. */
export async function listedInNamingServer(
  url: RegistryUrl,
  clock: Pick<Clock, 'steady' | 'sleep'> = systemRuntime
): Promise<string[]> {
  const { namespace, cluster, groups } = url.options as { namespace: string; cluster: string; groups: string }
  const servers = serversOf(url)
  const clustersOf = async (vGroup: string) => {
    const answer = await servers.send({ method: 'GET', path: '/naming/v1/discovery', query: { vGroup, namespace } })
    return jsonOf(accepted(answer)).clusterList as Cluster[]
  }
  const found = new Set<string>()
  for (const until = clock.steady() + PERIOD_MS + LOOK_MS; clock.steady() <= until; await clock.sleep(LOOK_MS))
    for (const { clusterName, unitData = [] } of (await Promise.all(groups.split(',').map(clustersOf))).flat()) {
      if (clusterName !== cluster) return [`the cluster ${clusterName}`]
      for (const one of unitData.flatMap((unit) => unit.namingInstanceList)) found.add(seataAddress(one.transaction))
    }
  return [...found]
}

function serversOf(url: RegistryUrl): HttpServers {
  const { username, password } = url
  return new HttpServers(url, async (send): Promise<Record<string, string>> => {
    if (username === '') return {}
    const answer = await send({ method: 'POST', path: '/api/v1/auth/login', json: { username, password } })
    return { authorization: String(succeeded(answer).data) }
  })
}

/** A refused request has the status 200 as well, and says so in its body. */
function succeeded(answer: Answer): Readonly<Record<string, unknown>> {
  const result = jsonOf(accepted(answer))
  if (String(result.code) !== '200') throw new Error(`code ${result.code}: ${result.message}`)
  return result
}
