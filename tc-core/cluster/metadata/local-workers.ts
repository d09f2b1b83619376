// The workers of a coordinator on one machine are members of its cluster log. This adapts the log to the number of
// workers with which the coordinator starts.

import { lazy } from '../../base/lazy.ts'
import { type ClusterEffect, type ClusterState, NodeLeft, NodeRole, ROLES, SettingChanged } from './cluster-state.ts'

/** Loaded lazily, because a single process needs it only on a store that workers have used. */
const placement = lazy<typeof import('./placement.ts')>(import.meta, './placement.ts')

/** Copies of each fragment: the second one takes over within milliseconds if a worker dies. */
export const LOCAL_REPLICAS = 2

/** The colon avoids clashes, because names that operators choose for nodes have none. */
const NAME = /^worker:(\d+)$/

export interface LocalWorkers {
  readonly count: number
  /** See the option of that name. */
  readonly maxTransactions: number
}

export const workerName = (number: number) => `worker:${number}`
export const isWorker = (name: string): boolean => NAME.test(name)

export function hasWorkers({ members }: ClusterState): boolean {
  return [...members.keys()].some((name) => NAME.test(name))
}

/** The nodes of a real cluster, which may be running. */
export function othersIn({ members }: ClusterState): string[] {
  return [...members.keys()].filter((name) => !NAME.test(name))
}

/**
 * The effects of going on with these workers, or without any. The options of a start count, as they do for a single
 * process.
 */
export function adaptToWorkers(state: ClusterState, workers: LocalWorkers | null): ClusterEffect[] {
  const gone = [...state.members.keys()].filter((name) => Number(NAME.exec(name)?.[1] ?? 0) > (workers?.count ?? 0))
  const wanted = workers ? { replicas: LOCAL_REPLICAS, maxTransactions: workers.maxTransactions } : {}
  const changed = Object.entries(wanted).flatMap(([name, value]) => {
    const known = state.settings[name as keyof typeof wanted]
    // The first worker records what is not known yet.
    return known === undefined || known === value ? [] : [{ type: SettingChanged.code, name, value } as const]
  })
  // Drained workers become members again, because the workers that took over their fragments may be gone.
  const drained = state.named('draining').filter((name) => NAME.test(name) && !gone.includes(name))
  if (gone.length === 0 && drained.length === 0) return changed
  const staying = [...state.named('member'), ...drained].filter((name) => !gone.includes(name))
  const { fragments, lockParts } = state
  const rules = { fragments, lockParts, replicas: LOCAL_REPLICAS }
  return [
    ...changed,
    ...gone.map((name) => ({ type: NodeLeft.code, name }) as const),
    ...drained.map((name) => ({ type: NodeRole.code, name, role: ROLES.indexOf('member') }) as const),
    ...placement().placementChanges(state, staying, rules, undefined, LOCAL_REPLICAS)
  ]
}
