// Decides whether an etcd member without data creates a cluster or joins one.
// Exactly one node may create the etcd cluster, and only if none of the others has data. All others are added to it,
// one at a time. A node that has lost its disk must join as a new member: if it voted as the old one with an empty log,
// confirmed writes could be lost.
import { randomUUID } from 'node:crypto'
import { createServer, type Server } from 'node:http'
import { setTimeout as sleep } from 'node:timers/promises'
import { parseAddress } from '../../tc-core/base/address.ts'
import { SeataError } from '../../tc-core/base/errors.ts'
import type { Logger } from '../../tc-core/base/logger.ts'
import {
  type Answer,
  clientsOf,
  type EtcdMember,
  type EtcdMembers,
  type MemberClient,
  WAITING_PATH
} from './members.ts'
import type { EtcdTopology } from './topology.ts'

export interface InitialCluster {
  readonly state: 'new' | 'existing'
  /** NAME=URL of every member. */
  readonly cluster: string
  /**
   * etcd derives the id of a new cluster from this text. It is never used twice, so members that have lost each other's
   * cluster do not mix.
   */
  readonly token: string
  /** The ids of the cluster and of this member, if it was added to one. */
  readonly member?: { readonly cluster: string; readonly id: string }
}

export interface BootstrapOptions {
  readonly name: string
  readonly topology: EtcdTopology
  readonly peerUrl: string
  readonly etcd: MemberClient
  /** The client ports of the members that this node knew before, if it has been in a cluster. */
  readonly former: readonly string[]
  /** How many members the cluster should have. Default: MAX_MEMBERS. */
  size?(): number
  /**
   * Whether the node must not join this group, because it has a member in another group, or was removed from the
   * cluster.
   */
  staysOut?(): boolean
  /** Called when the cluster has enough members without this one. */
  onSpare?(): void
  readonly logger: Logger
  readonly signal: AbortSignal
  /** Encrypts the port of a server, if the node has a certificate. Returns a function that undoes this. */
  protect(server: Server): () => void
  /** Whether the cluster has replaced a node, because it was silent for too long. */
  isReplaced(node: string): boolean
  /**
   * Reports why the node waits. `isLeftOut`: etcd cannot add a member until another one leaves or returns, so the node
   * should start without one.
   */
  onWait(reason: string, isLeftOut?: boolean): void
}

const POLL_MS = 500
/** The poll interval of a spare node, which may wait for years (ms). */
const SPARE_POLL_MS = 3_000
/** More members make etcd slower and not safer. */
export const MAX_MEMBERS = 7
/**
 * A learner that has not started after this time is removed (ms). etcd accepts one learner at a time, so it would keep
 * other nodes from joining.
 */
const STALE_LEARNER_MS = 60_000

/** Resolves when this member may start. Rejects when `signal` aborts, or if the port is taken. */
export async function bootstrapMember(options: BootstrapOptions): Promise<InitialCluster> {
  const { name, topology, peerUrl, signal, etcd } = options
  const attempt: Attempt = { ID: '', since: 0, replacesLostMember: false, isSpare: false }
  const closePort = await openPort(options, attempt)
  try {
    for (;;) {
      if (options.staysOut?.()) options.onSpare?.()
      while (options.staysOut?.()) await sleep(SPARE_POLL_MS, undefined, { signal })
      const answers = await Promise.all(topology.others.map(({ client }) => etcd.probe(client)))
      signal.throwIfAborted()
      const clusters = [...answers, ...(await Promise.all(options.former.map((client) => etcd.probe(client))))].filter(
        (answer) => answer !== null && 'list' in answer
      )
      if (clusters.length > 0) {
        const joined = await joinCluster(options, clusters, attempt)
        if (joined) return joined
      } else if (mayCreateCluster(options, answers))
        return { state: 'new', cluster: `${name}=${peerUrl}`, token: randomUUID() }
      await sleep(attempt.isSpare ? SPARE_POLL_MS : POLL_MS, undefined, { signal })
    }
  } finally {
    closePort()
  }
}

/** Until etcd starts, a small server on its client port tells other nodes that this one has no data. */
async function openPort(options: BootstrapOptions, attempt: Attempt): Promise<() => void> {
  const { topology, protect } = options
  const { port } = parseAddress(topology.own.client)!
  const server = createServer((request, response) => {
    request.resume()
    response.setHeader('connection', 'close')
    response.statusCode = request.url === WAITING_PATH ? 200 : 503
    const spareAt = attempt.isSpare ? topology.further?.client : undefined
    response.end(JSON.stringify({ waits: topology.founders, returns: options.former.length > 0, spareAt }))
  })
  await new Promise<void>((resolve, reject) => {
    server.once('error', reject).listen(port, topology.ip, resolve)
  }).catch((error: Error) => {
    throw new SeataError('SEATA_STORE_OPEN_FAILED', [`etcd on ${topology.own.client}`, error.message], error)
  })
  const unprotect = protect(server)
  return () => {
    server.close()
    unprotect()
    server.closeAllConnections()
  }
}

/**
 * Whether this node creates the cluster. The first node in the common list does, once all other nodes have said that
 * they have no data. A node that has been in a cluster never does, because the list may be older than the members.
 */
function mayCreateCluster({ topology, former, onWait }: BootstrapOptions, answers: readonly Answer[]): boolean {
  const { founders, own, others } = topology
  if (former.length > 0) {
    onWait(
      `no member of its former cluster answers at ${former.join(', ')}: with an empty folder this node could begin anew`
    )
    return false
  }
  if (founders.length === 0) {
    onWait(`none of ${others.map(({ link }) => link).join(', ')} has an etcd cluster that can be joined`)
    return false
  }
  const returning = others.filter((_, i) => {
    const answer = answers[i]
    return answer && 'waits' in answer && answer.returns
  })
  const silent = others.filter((_, i) => answers[i] === null).map(({ link }) => link)
  const different = others.filter((_, i) => {
    const answer = answers[i]
    return answer && 'waits' in answer && answer.waits.join() !== founders.join()
  })
  if (silent.length > 0)
    onWait(`${silent.join(', ')} do not answer: a new cluster begins when all nodes in --join have been started`)
  else if (different.length > 0)
    onWait(`${different.map(({ link }) => link).join(', ')} have another list in --join: give all nodes the same`)
  else if (returning.length > 0)
    onWait(`${returning.map(({ link }) => link).join(', ')} have been in a cluster before, and look for its members`)
  else if (founders[0] === own.link) return true
  else onWait(`${founders[0]} creates the etcd cluster`)
  return false
}

/** What a node remembers from one try to the next. */
interface Attempt {
  /** The id of the learner that keeps other nodes from joining. `since` is when it was first seen. */
  ID: string
  since: number
  /** This node has removed a lost member, and takes its place even if the cluster has its wanted size. */
  replacesLostMember: boolean
  isSpare: boolean
}

/** Adds this member to the cluster as a learner. Resolves with null if the cluster cannot add it yet. */
async function joinCluster(
  options: BootstrapOptions,
  clusters: readonly EtcdMembers[],
  attempt: Attempt
): Promise<InitialCluster | null> {
  const { name, peerUrl, onWait, logger, etcd } = options
  if (new Set(clusters.map(({ cluster }) => cluster)).size > 1) {
    const found = clusters.map(({ cluster, list }) => `${cluster} of ${list.map((member) => member.name).join(', ')}`)
    onWait(`the nodes belong to different etcd clusters, and only people know the right one: ${found.join('; ')}`)
    return null
  }
  const voters = clusters.flatMap(({ list }) => list).filter(({ isLearner }) => !isLearner)
  const addresses = [...new Set(clientsOf(voters))]
  const members = await etcd.readMembers(addresses)
  if (!members) {
    onWait('the etcd cluster has no leader, so it cannot take in this member')
    return null
  }
  let { list } = members
  try {
    const replaced = await withoutAnswer(
      etcd,
      list.filter((member) => options.isReplaced(member.name ?? ''))
    )
    // Remove lost members first, because etcd accepts no new member while one is gone.
    for (const lost of new Set([...(await formerSelves(options, list)), ...replaced])) {
      logger.warn({ member: lost.name, id: lost.ID }, 'a new etcd member takes the place of one that is lost')
      await etcd.removeMember(addresses, lost.ID)
      list = list.filter((member) => member !== lost)
      attempt.replacesLostMember = true
    }
    await removeStaleLearner(etcd, addresses, list, attempt)
    const size = (!attempt.replacesLostMember && options.size?.()) || MAX_MEMBERS
    // Only voters count here, because a learner may never be promoted, and its place is then free again.
    attempt.isSpare = list.filter(({ isLearner }) => !isLearner).length >= size
    if (list.length >= size) {
      options.onSpare?.()
      return null
    }
    const { member, members: all } = await etcd.addLearner(addresses, peerUrl)
    // etcd would merge members that share a name. Only our own name matters in this list, so the others go by their
    // ids.
    const named = all.map(({ ID, peerURLs }) => peerURLs.map((url) => `${ID === member.ID ? name : ID}=${url}`))
    const ids = { cluster: members.cluster, id: member.ID }
    return { state: 'existing', cluster: named.flat().join(','), token: randomUUID(), member: ids }
  } catch (error) {
    // A member without an address has only just joined.
    const others = list.filter((member) => member.name !== name && !member.isLearner && member.clientURLs?.length)
    const [silent] = await withoutAnswer(etcd, others)
    const when = silent ? `while ${silent.name} does not answer` : 'yet'
    onWait(`the etcd cluster does not take in this member ${when}: ${(error as Error).message}`, silent !== undefined)
    return null
  }
}

/**
 * Finds the members that this node was before it lost its data: a member at the same address, or a silent member with
 * the same name on another host.
 */
async function formerSelves(
  { name, peerUrl, etcd }: BootstrapOptions,
  list: readonly EtcdMember[]
): Promise<EtcdMember[]> {
  const host = new URL(peerUrl).hostname
  const here = list.filter(({ peerURLs }) => peerURLs.includes(peerUrl))
  // Another port on this host belongs to another node.
  const elsewhere = list.filter(
    (member) => member.name === name && member.peerURLs.every((url) => new URL(url).hostname !== host)
  )
  return [...here, ...(await withoutAnswer(etcd, elsewhere))]
}

async function withoutAnswer(etcd: MemberClient, list: readonly EtcdMember[]): Promise<EtcdMember[]> {
  const found = await Promise.all(list.map(async (member) => ((await answers(etcd, member)) ? [] : [member])))
  return found.flat()
}

async function answers(etcd: MemberClient, member: EtcdMember): Promise<boolean> {
  const asked = clientsOf([member]).flatMap((client) => [etcd.probe(client), etcd.isRunning(client)])
  return (await Promise.all(asked)).some(Boolean)
}

async function removeStaleLearner(
  etcd: MemberClient,
  addresses: readonly string[],
  list: readonly EtcdMember[],
  blocked: Attempt
) {
  const learner = list.find(({ isLearner }) => isLearner)
  if (learner?.ID !== blocked.ID) Object.assign(blocked, { ID: learner?.ID ?? '', since: performance.now() })
  if (!learner || performance.now() - blocked.since < STALE_LEARNER_MS || (await answers(etcd, learner))) return
  await etcd.removeMember(addresses, learner.ID)
}
