// The settings that all processes of a cluster share. They are in the cluster log, and can be changed while the cluster runs.

import { DEFAULT_LIMITS, type Limits, MAX_I32 } from '../../base/limits.ts'
import { MAX_FRAGMENT } from '../../wire/xid.ts'
import { LIMIT_PREFIX, limitedName, refuseLimit } from './begin-limits.ts'

interface Definition {
  readonly initial: number
  readonly min: number
  readonly max: number
  /** For people. */
  readonly text: string
}

export const CLUSTER_SETTINGS = {
  replicas: { initial: 3, min: 1, max: 9, text: 'Nodes that hold a copy of each fragment, if there are as many.' },
  maxTransactions: {
    initial: DEFAULT_LIMITS.maxTransactions,
    min: 1,
    max: MAX_I32,
    text: 'Live transactions in one fragment. Further begins go to other fragments, or are refused.'
  },
  replaceAfter: {
    initial: 60,
    min: 0,
    max: 86_400,
    text: 'Seconds without a sign of life after which the replicas of a node move to others. 0: never.'
  },
  sampleInterval: { initial: 5_000, min: 100, max: 3_600_000, text: 'Time between two samples of the load (ms).' },
  growAbove: {
    initial: 80,
    min: 1,
    max: 100,
    text: 'A fragment is added when the open ones have more than this share of maxTransactions (percent). Begins avoid such fragments.'
  },
  maxFragments: { initial: 64, min: 1, max: MAX_FRAGMENT + 1, text: 'No fragment is added above this number.' },
  closeAfter: {
    initial: 600,
    min: 1,
    max: 86_400,
    text: 'Seconds for which the others have to suffice before an added fragment is closed, and for which a table that has moved is quiet before it goes back.'
  },
  balanceAbove: {
    initial: 25,
    min: 0,
    max: 1_000,
    text: 'A node hands a fragment to another leader when it does this much more than the average (percent). 0: never.'
  },
  spreadAbove: {
    initial: 70,
    min: 0,
    max: 100,
    text: 'Tables move away from a node that is busy for this share of the time, if others have less to do (percent). 0: never.'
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
