// What a process reports about a store and its members, for health checks, alerts, metrics and operators.
import { list, object, oneOf, orNull, type TypeOf, text, time, whole } from '../../base/json-schema.ts'
import { STORE_FAILURES } from '../../base/store-failure.ts'

const MEMBER = object(
  {
    name: text('Its name in the store, or its address'),
    address: text('host:port'),
    role: oneOf(['leader', 'follower', 'learner', 'unknown'], 'A learner has no vote'),
    trouble: orNull(text('Why the store cannot count on it; null if it can')),
    lag: orNull(whole('Entries of the Raft log that it is behind its leader; null if the store does not tell')),
    usedBytes: orNull(whole('Size of its data; null if it does not tell')),
    quotaBytes: orNull(whole('The size at which it refuses writes; null if there is none, or it does not tell'))
  },
  'A server of the store',
  {
    unsafe: list(text('A setting and its remedy'), 'Settings with which it can lose confirmed writes'),
    certificateEnd: time('When the certificate that it presents expires, if that is verified'),
    certificateStart: time('Since when that certificate is valid'),
    refusedLogin: text('Why it refuses new logins. Open connections may still work')
  }
)

export const MAX_REPAIRED_XIDS = 1_000

const REPAIRED = object(
  {
    at: time('When the last repair began'),
    xids: list(text('An XID'), `Transactions whose writes were put back, at most ${MAX_REPAIRED_XIDS}. The log has all`)
  },
  'For an hour after the store has lost writes, and got them back'
)
export type Repaired = TypeOf<typeof REPAIRED>

export const STORE = object(
  {
    store: whole('Number of the store. 0 is the first one, which has the cluster log'),
    url: text('Its URL, without secrets'),
    trouble: orNull(text('Why it cannot be used; null if it can')),
    fragments: list(whole('Number of a fragment'), 'The fragments whose logs it has'),
    members: list(MEMBER, 'Its servers; empty if it is embedded, or has not named them yet'),
    spare: orNull(whole('Further members that may fail before it stops; null if that is not known')),
    usedBytes: orNull(whole('Of the member that is closest to its quota')),
    quotaBytes: orNull(whole('Of the same member'))
  },
  'A store',
  {
    troubleKind: oneOf(STORE_FAILURES, 'The kind of the `trouble`'),
    wrongReply: text('Only while its replies keep failing to fit their requests: the last one'),
    tooSmall: object(
      {
        neededBytes: whole('What the settings need in the end'),
        maxOutcomes: whole('A value of that option that fits; 0 if none does')
      },
      'Only if the settings cannot fit the quota'
    ),
    repaired: REPAIRED,
    latencyMs: whole('How long its calls have taken in the last seconds; missing if there were too few'),
    slowFor: list(text('Name of a node'), 'Only if it is slow: the nodes that have measured that'),
    lostBy: list(text('Name of a node'), 'Only if other nodes can use it: those that have the `trouble`')
  }
)
export type StoreHealth = TypeOf<typeof STORE>

export const UNOPENED: StoreHealth = {
  store: 0,
  url: '',
  trouble: null,
  fragments: [],
  members: [],
  spare: null,
  usedBytes: null,
  quotaBytes: null
}

/**
 * Operators are warned from this share of the quota on. Freeing space in etcd takes one member after the other, and so
 * some time.
 */
const NEARLY_FULL = 0.8

/** How much space a store uses, in words, if little is left; otherwise null. */
export function spaceTrouble({ usedBytes, quotaBytes }: StoreHealth): string | null {
  if (usedBytes === null || quotaBytes === null || usedBytes < quotaBytes * NEARLY_FULL) return null
  return `${mebibytes(usedBytes)} of ${mebibytes(quotaBytes)} are used`
}

/** From this latency on, the four or more writes of a transaction take a second (ms). */
const SLOW_MS = 250

export function isSlow({ trouble, latencyMs = 0 }: StoreHealth): boolean {
  return trouble === null && latencyMs >= SLOW_MS
}

export function mebibytes(bytes: number): string {
  return `${Math.ceil(bytes / 2 ** 20)} MiB`
}

/** What is wrong with the members of a store, in words; null if nothing is. */
export function memberTrouble({ members, spare }: StoreHealth): string | null {
  const ill = members.flatMap(({ name, trouble }) => (trouble === null ? [] : `member ${name}: ${trouble}`))
  if (ill.length === 0 || spare === null) return null
  return [...ill, ...(spare === 0 ? ['one more failure stops the store'] : [])].join('; ')
}
