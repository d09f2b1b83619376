// What is wrong with the cluster and the RMs, the worst first.
import { fromServer } from '../texts/server-text.js'
import { t, visible } from '../texts/text.js'

/**
 * @import { FragmentOverview, TransactionSummary } from '../../../../tc-core/link/operator.ts'
 * @import { ClusterAnswer } from '../../../admin/api/cluster-view.ts'
 * @typedef {{ tone: 'bad' | 'warn', text: string }} Problem
 * @typedef {{ key: string, count: number, first: TransactionSummary }} Group transactions with the same trouble; `first` is the oldest
 */

/** @param {ClusterAnswer | null} cluster */
export function clusterProblems(cluster) {
  if (cluster === null) return []
  const { members, fragments, troubles } = cluster
  /** @type {Problem[]} */
  const found = storeProblems(cluster.stores)
  const leaderless = fragments.filter(({ leader }) => leader === null).map(({ fragment }) => fragment)
  if (leaderless.length > 0) {
    found.push({
      tone: 'bad',
      text: t('problem.noLeader', { count: leaderless.length, fragments: leaderless.join(', ') })
    })
  }
  const silent = members.filter(({ up }) => !up).map(({ name }) => visible(name))
  if (silent.length > 0)
    found.push({ tone: 'bad', text: t('problem.node', { count: silent.length, nodes: silent.join(', ') }) })
  for (const { name, trouble, replicas } of members) {
    if (trouble !== null)
      found.push({
        tone: 'bad',
        text: t('problem.member', { node: visible(name), text: visible(fromServer(trouble)) })
      })
    for (const { fragment, trouble: own } of replicas ?? []) {
      // Nodes of earlier versions do not say it.
      if (!own || own === trouble) continue
      found.push({
        tone: 'warn',
        text: t('problem.replica', { node: visible(name), fragment, text: visible(fromServer(own)) })
      })
    }
  }
  // The server's own words, for everything that has no text here.
  if (found.length === 0)
    found.push(...troubles.map((text) => ({ tone: /** @type {const} */ ('bad'), text: visible(fromServer(text)) })))
  return found
}

/**
 * @param {ClusterAnswer['stores']} stores
 * @returns {Problem[]}
 */
function storeProblems(stores) {
  return stores.flatMap(({ store: number, trouble, members, spare }) => {
    const store = stores.length === 1 ? t('store') : t('store.number', { store: number })
    if (trouble !== null)
      return { tone: 'bad', text: t('problem.store', { store, text: visible(fromServer(trouble)) }) }
    const lost = members.filter((member) => member.trouble !== null).map(({ name }) => visible(name))
    if (lost.length === 0 || spare === null) return []
    const text = t(spare === 0 ? 'problem.storeAtRisk' : 'problem.storeMember', { store, members: lost.join(', ') })
    return { tone: spare === 0 ? 'bad' : 'warn', text }
  })
}

/**
 * One line for a thousand transactions with the same trouble. Numbers in messages differ from one to the next, so they do not count.
 * @param {readonly TransactionSummary[]} transactions the oldest first
 * @returns {Group[]}
 */
export function grouped(transactions) {
  /** @type {Map<string, Group>} */
  const groups = new Map()
  for (const one of transactions) {
    const key = JSON.stringify([one.status, one.application, one.name, one.trouble.replace(/\d+/g, '#')])
    const group = groups.get(key)
    if (group) group.count++
    else groups.set(key, { key, count: 1, first: one })
  }
  return [...groups.values()]
}

/**
 * Past its timeout, and nobody has decided: the coordinator itself does not do its work.
 * @param {FragmentOverview | null} overview
 * @param {number} now
 */
export function isOverdue(overview, now) {
  const oldest = overview?.oldest
  return oldest?.stage === 'open' && now - oldest.begun - oldest.timeout > 60_000 ? oldest : null
}

/** Conflicts are normal. They are a problem if one live transaction has caused them for this long, and still did this recently (ms). */
const BLOCKING_MS = 10_000

/**
 * @param {import('../../../../tc-core/link/operator.ts').ConflictReport | null} conflicts
 * @param {number} at when they were read
 */
export function blockers(conflicts, at) {
  return (conflicts?.holders ?? [])
    .flatMap(({ transaction, first, last, row, refusals }) =>
      transaction?.ended === null && last - first >= BLOCKING_MS && at - last <= BLOCKING_MS
        ? { ...transaction, row: `${row.table}:${row.key}`, refusals }
        : []
    )
    .slice(0, 3)
}
