// etcd's calls that show and change its members, over its HTTP gateway. The addresses are `host:port` of members' client ports.
import { peerFetch } from '../../gateway/peer-fetch.ts'

export interface EtcdMember {
  readonly ID: string
  /** Missing while the member has never been started. */
  readonly name?: string
  readonly peerURLs: readonly string[]
  readonly clientURLs?: readonly string[]
  readonly isLearner?: boolean
}

export interface EtcdMembers {
  readonly cluster: string
  /** The member that has answered. */
  readonly asked: string
  readonly list: readonly EtcdMember[]
}

/** A node without data, with the links in its `join`. */
export interface Waiting {
  readonly waits: readonly string[]
  /** It has been in a cluster before. */
  readonly returns: boolean
}

/** What answers at the address of a member. Null: nobody, or an etcd without a leader. */
export type Answer = EtcdMembers | Waiting | null

interface Header {
  readonly cluster_id: string
  readonly member_id: string
}

const ASK_MS = 2_000
const LIST = 'cluster/member/list'
export const LIST_PATH = `/v3/${LIST}`

async function ask<T>(address: string, call: string, body: object, ms = ASK_MS): Promise<T> {
  const init = { method: 'POST', body: JSON.stringify(body), signal: AbortSignal.timeout(ms) }
  const response = await peerFetch(`http://${address}/v3/${call}`, init)
  const answer = (await response.json()) as T & { error?: string; message?: string }
  if (!response.ok) throw new Error(answer.message ?? answer.error ?? `status ${response.status}`)
  return answer
}

/** Who answers at this address. The list may be older than that of other members. */
export async function look(address: string): Promise<Answer> {
  type Listed = { header: Header; members: EtcdMember[]; waits?: string[]; returns?: boolean }
  const answer = await ask<Listed>(address, LIST, {}).catch(() => null)
  if (answer?.waits) return { waits: answer.waits, returns: answer.returns === true }
  return answer && { cluster: answer.header.cluster_id, asked: answer.header.member_id, list: answer.members }
}

/** Whether etcd runs at this address. A learner refuses to list the members, but tells its status. */
export const isRunning = (address: string): Promise<boolean> =>
  ask(address, 'maintenance/status', {}).then(
    () => true,
    () => false
  )

/** Resolves with the first complete list, or null. A read through the leader comes first: after it, a member knows of all earlier changes. */
export async function readMembers(addresses: readonly string[]): Promise<EtcdMembers | null> {
  const lists = addresses.map(async (address) => {
    await ask(address, 'kv/range', { key: 'AA==' })
    const answer = await look(address)
    if (!answer || 'waits' in answer) throw new Error('not a member')
    return answer
  })
  return Promise.any(lists).catch(() => null)
}

/** Lets the first address that can change the members do so. Rejects with etcd's reason if none can. */
async function change<T>(addresses: readonly string[], call: string, body: object): Promise<T> {
  let reason = new Error('no member of etcd answers')
  for (const address of addresses) {
    try {
      return await ask<T>(address, `cluster/member/${call}`, body, 2 * ASK_MS)
    } catch (error) {
      reason = error as Error
    }
  }
  throw reason
}

export const addLearner = (addresses: readonly string[], peerUrl: string) =>
  change<{ member: EtcdMember; members: EtcdMember[] }>(addresses, 'add', { peerURLs: [peerUrl], isLearner: true })

/** Refused until the learner has nearly the whole log. */
export const promoteLearner = (addresses: readonly string[], ID: string) => change(addresses, 'promote', { ID })

export const removeMember = (addresses: readonly string[], ID: string) => change(addresses, 'remove', { ID })

export const moveMember = (addresses: readonly string[], ID: string, peerUrl: string) =>
  change(addresses, 'update', { ID, peerURLs: [peerUrl] })

/** `host:port` of the client ports of these members. */
export function clientsOf(list: readonly EtcdMember[]): string[] {
  return list.flatMap(({ clientURLs }) => clientURLs ?? []).map((url) => new URL(url).host)
}
