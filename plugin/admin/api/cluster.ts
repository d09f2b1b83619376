// GET /api/v1/cluster: the nodes with their replicas, the leaders and the store, as this gateway and the nodes themselves report them.

import type { RefusalLog } from '../../../gateway/http/refusal-log.ts'
import { signedGet } from '../../../gateway/http/signed-post.ts'
import type { GatewayAddress } from '../../../tc-core/link/contract.ts'
import type { ClusterNodeHealth } from '../../../tc-core/node/cluster-node.ts'
import type { FragmentHealth } from '../../../tc-core/replica/common/fragment-health.ts'
import type { Backend } from '../../backend/backend-port.ts'
import { VERSION } from '../../system/version.ts'

/** What a gateway knows of the cluster behind it. */
export type ClusterReport = Pick<Backend, 'store' | 'health' | 'troubles' | 'httpOf' | 'gateways'>

export interface MemberView {
  readonly name: string
  /** For links; empty if it runs in this process. */
  readonly address: string
  readonly role: string
  /** The gateway has a link to it. */
  readonly up: boolean
  /** Null if it does not answer. */
  readonly version: string | null
  readonly trouble: string | null
  readonly replicas: readonly FragmentHealth[] | null
}

export interface ClusterAnswer {
  readonly ok: boolean
  /** What is wrong, in words. */
  readonly troubles: readonly string[]
  readonly store: string
  readonly members: readonly MemberView[]
  readonly fragments: readonly { readonly fragment: number; readonly leader: string | null }[]
  readonly gateways: readonly GatewayAddress[]
}

const ANSWER_MS = 2_000

export async function reportCluster(backend: ClusterReport, key = '', logRefusal?: RefusalLog): Promise<ClusterAnswer> {
  const health = backend.health()
  const troubles = backend.troubles()
  const common = { ok: troubles.length === 0, troubles, gateways: backend.gateways() }
  if (!('nodes' in health)) {
    const { store, fragments } = health
    const replicas = fragments
    const leaders = fragments.map(({ fragment, role }) => ({ fragment, leader: role === 'leader' ? 'local' : null }))
    const trouble = troubles[0] ?? null
    const member = { name: 'local', address: '', role: 'member', up: true, version: VERSION, trouble, replicas }
    return { ...common, store, members: [member], fragments: leaders }
  }
  const answers = await Promise.all(health.nodes.map(({ node }) => askNode(backend.httpOf?.(node), key, logRefusal)))
  const members = health.nodes.map(({ node, address, up }, i): MemberView => {
    const own = answers[i]
    const role =
      answers.flatMap((answer) => answer?.members.find(({ name }) => name === node)?.role ?? [])[0] ?? 'member'
    const more = { version: own?.version ?? null, trouble: own?.trouble ?? null, replicas: own?.fragments ?? null }
    return { name: node, address, role, up, ...more }
  })
  const store = answers.find((answer) => answer !== null)?.store ?? backend.store
  return { ...common, store, members, fragments: health.fragments }
}

/** Null if it does not answer. A node that has troubles answers with status 503, and the same content. */
async function askNode(
  http: string | undefined,
  key: string,
  logRefusal?: RefusalLog
): Promise<(ClusterNodeHealth & { version: string }) | null> {
  if (http === undefined) return null
  try {
    const response = await signedGet(`http://${http}/health/detail`, key, ANSWER_MS)
    if (!response.ok && response.status !== 503) {
      logRefusal?.(response)
      return null
    }
    const answer = JSON.parse(response.text) as (ClusterNodeHealth & { version: string }) | null
    // Another program may have its port now.
    return Array.isArray(answer?.members) ? answer : null
  } catch {
    return null
  }
}
