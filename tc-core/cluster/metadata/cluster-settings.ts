// The settings that all processes of a cluster share. They are in the cluster log, and can be changed while the cluster
// runs.

import { DEFAULT_LIMITS, type Limits, MAX_I32 } from '../../base/limits.ts'
import { MAX_FRAGMENT } from '../../wire/xid.ts'
import { LIMIT_PREFIX, limitedName, refuseLimit } from './begin-limits.ts'

interface Definition {
  readonly initial: number
  readonly min: number
  readonly max: number
  /** The description that operators see. */
  readonly text: string
}

export const CLUSTER_SETTINGS = {
  replicas: {
    initial: 3,
    min: 1,
    max: 9,
    text: 'Number of nodes that hold a copy of each fragment (a shard of the transactions).'
  },
  maxTransactions: {
    initial: DEFAULT_LIMITS.maxTransactions,
    min: 1,
    max: MAX_I32,
    text: 'Maximum number of open transactions in one fragment. When a fragment reaches this limit, new transactions begin in other fragments. When all fragments reach it, new transactions are refused.'
  },
  replaceAfter: {
    initial: 60,
    min: 0,
    max: 86_400,
    text: "If a node does not answer for this many seconds, the cluster recreates that node's copies of fragments on other nodes. Set 0 to turn this off."
  },
  sampleInterval: {
    initial: 5_000,
    min: 100,
    max: 3_600_000,
    text: 'Interval in ms at which the nodes measure their load. If it is far below the default, brief peaks can make the cluster move row locks needlessly.'
  },
  growAbove: {
    initial: 80,
    min: 1,
    max: 100,
    text: 'A soft limit on the open transactions in a fragment, as a percentage of "maxTransactions". When a fragment is above this soft limit, new transactions begin in other fragments if possible. When the average of the fragments stays above it, the cluster adds fragments.'
  },
  maxFragments: {
    initial: 64,
    min: 1,
    max: MAX_FRAGMENT + 1,
    text: 'The cluster stops adding fragments when it has this many.'
  },
  closeAfter: {
    initial: 600,
    min: 1,
    max: 86_400,
    text: 'Under high load, the cluster adds fragments, and may move the row locks of a busy table to other fragments. After this many seconds of low load, it stops beginning transactions in the added fragments, and moves back the locks that have not returned yet.'
  },
  balanceAbove: {
    initial: 25,
    min: 0,
    max: 1_000,
    text: "When the load of a node is this many percent above the average, another node takes over one of the busy node's fragments. Set 0 to turn this off."
  },
  spreadAbove: {
    initial: 70,
    min: 0,
    max: 100,
    text: 'Each row lock is managed by one node. When a node uses more than this percentage of a core, or of its CPU limit, it hands some of its row locks over to less busy nodes. Set 0 to turn this off, and to move all locks back.'
  }
} as const satisfies Readonly<Record<string, Definition>>

export type SettingName = keyof typeof CLUSTER_SETTINGS
export type ClusterSettings = Readonly<Record<SettingName, number>>

export const SETTING_NAMES = Object.keys(CLUSTER_SETTINGS) as readonly SettingName[]

const INITIAL = Object.fromEntries(SETTING_NAMES.map((name) => [name, CLUSTER_SETTINGS[name].initial]))

/** All settings: the recorded ones, and the defaults of the others. */
export function settingsOf(recorded: Partial<ClusterSettings>): ClusterSettings {
  return { ...INITIAL, ...recorded } as ClusterSettings
}

/** Why a value cannot be set; null if it can. */
export function refuseSetting(name: string, value: number): string | null {
  const limited = limitedName(name)
  if (limited !== undefined) return refuseLimit(limited, value)
  if (!Object.hasOwn(CLUSTER_SETTINGS, name))
    return `${name} is not a setting of the cluster. These are: ${SETTING_NAMES.join(', ')}, ${LIMIT_PREFIX}NAME`
  const { min, max } = CLUSTER_SETTINGS[name as SettingName]
  return Number.isInteger(value) && value >= min && value <= max
    ? null
    : `${name} must be a whole number from ${min} to ${max}`
}

/** The limits of a process, except those that the whole cluster shares: they may change at any time. */
export function sharedLimits(own: Limits, recorded: Partial<ClusterSettings>): Limits {
  const get = () => recorded.maxTransactions ?? own.maxTransactions
  return Object.create(own, { maxTransactions: { get, enumerable: true } }) as Limits
}
