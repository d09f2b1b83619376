// The kinds of problems that operators are told about, and how each is described to people.

/** One thing that is wrong, such as a fragment without a leader. */
export interface Finding {
  readonly kind: Kind
  /** What it is about: `fragment 3`, `node n1`, or an XID. */
  readonly subject: string
  /** What is known about it, in words; may be empty. */
  readonly detail: string
}

interface Description {
  /** How long it must last before it is reported (ms), so that failovers and restarts are not. */
  readonly openMs: number
  /** The problem is over when nothing is found for this long (ms). */
  readonly resolveMs: number
  title(subjects: readonly string[]): string
  /** What it means, and what to do. */
  readonly advice: string
  /** The page of the web console that shows more. */
  readonly page: string
}

const MAX_NAMED = 3
const RESOLVE_MS = 1_500

/** `fragments 1, 2 and 5`, or their number if there are many. */
function list(subjects: readonly string[]): string {
  const [first = ''] = subjects
  if (subjects.length === 1) return first
  const word = /^[a-z]+(?= )/.exec(first)?.[0] ?? ''
  if (subjects.length > MAX_NAMED) return `${subjects.length} ${word}s`
  const names = subjects.map((subject) => subject.slice(word.length).trim())
  return `${word}s ${names.slice(0, -1).join(', ')} and ${names.at(-1)}`
}

function sentence(text: string): string {
  return text.charAt(0).toUpperCase() + text.slice(1)
}

/** `The store` if there is only one; otherwise `Store 2`, or `Stores 1 and 2`. */
function stores(subjects: readonly string[]): string {
  const numbered = subjects.filter((subject) => subject !== 'store')
  return numbered.length === 0 ? 'The store' : sentence(list(numbered))
}

const KINDS = {
  'store-outage': {
    openMs: 500,
    resolveMs: RESOLVE_MS,
    title: (subjects) => `${stores(subjects)} ${subjects.length > 1 ? 'do' : 'does'} not answer`,
    advice:
      'Nothing is lost, but transactions cannot begin or end while no node reaches the store. Check the servers of the store, and the network between them and the nodes.',
    page: 'cluster'
  },
  'store-at-risk': {
    // Members are asked every two seconds, and an election takes as long.
    openMs: 5_000,
    resolveMs: RESOLVE_MS,
    title: (subjects) => `${stores(subjects)} will stop with one more failure`,
    advice:
      'Everything works, but the store has lost members and has none to spare. Stop no other member or node until they are back, or replaced.',
    page: 'cluster'
  },
  'store-member': {
    openMs: 5_000,
    resolveMs: RESOLVE_MS,
    title: (subjects) => `${stores(subjects)} ${subjects.length > 1 ? 'have' : 'has'} lost a member`,
    advice: 'Everything works, and the store survives a further failure. Start the member again, or replace it.',
    page: 'cluster'
  },
  'store-space': {
    openMs: 1_000,
    resolveMs: RESOLVE_MS,
    title: (subjects) => `${stores(subjects)} ${subjects.length > 1 ? 'are' : 'is'} nearly full`,
    advice:
      'At its quota the store refuses writes, and no transaction can begin or end. Compact and defragment etcd, raise the quota, lower historyBytes, or add a store.',
    page: 'cluster'
  },
  'no-leader': {
    openMs: 2_500,
    resolveMs: RESOLVE_MS,
    title: (subjects) => sentence(`${list(subjects)} ${subjects.length === 1 ? 'has' : 'have'} no leader`),
    advice:
      'Requests for their transactions fail. Start the nodes that hold these fragments, or look into the logs of those that run.',
    page: 'cluster'
  },
  'missing-replicas': {
    openMs: 3_000,
    resolveMs: RESOLVE_MS,
    title: (subjects) => sentence(`${list(subjects)} ${subjects.length === 1 ? 'lacks' : 'lack'} replicas`),
    advice:
      'Everything works, but further failures may leave fragments without a leader. Start the missing node again, or add another one.',
    page: 'cluster'
  },
  saturation: {
    openMs: 1_000,
    resolveMs: RESOLVE_MS,
    title: () => 'There is hardly room for more transactions',
    advice:
      'Soon new transactions are refused. Look for transactions that do not end; otherwise raise maxTransactions or add fragments.',
    page: 'overview'
  },
  transactions: {
    openMs: 0,
    // After a failover, the next leader needs a moment to report them.
    resolveMs: 10_000,
    title: (subjects) =>
      subjects.length === 1 ? `Transaction ${subjects[0]} needs action` : `${subjects.length} transactions need action`,
    advice: 'Phase two does not succeed, and rows may stay locked. The web console shows why, and what can be done.',
    page: 'transactions'
  },
  'no-nodes': {
    openMs: 3_000,
    resolveMs: RESOLVE_MS,
    title: (subjects) => `No node answers ${list(subjects)}`,
    advice:
      'No transaction can begin or end here. Start the nodes, or check the network between them and the gateways.',
    page: 'cluster'
  }
} as const satisfies Readonly<Record<string, Description>>

export type Kind = keyof typeof KINDS

export const KIND_NAMES = Object.keys(KINDS) as readonly Kind[]

export function describe(kind: Kind): Description {
  return KINDS[kind]
}

export function isKind(kind: unknown): kind is Kind {
  return typeof kind === 'string' && Object.hasOwn(KINDS, kind)
}

/** Reads findings of another process, which may be of another version: what is not understood is left out. */
export function readFindings(list: unknown): Finding[] {
  if (!Array.isArray(list)) return []
  return list.flatMap((one) => {
    const { kind, subject, detail } = (one ?? {}) as Partial<Finding>
    return isKind(kind) && typeof subject === 'string' && typeof detail === 'string' ? { kind, subject, detail } : []
  })
}
