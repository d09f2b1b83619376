// One thing that is wrong, such as a fragment without a leader. Processes send these to each other.
import type { ServiceState } from '../../tc-core/wire/leftovers.ts'
import type { AsksServices } from '../../tc-core/wire/message-questions.ts'
import { describe, isKind, type Kind, type Values } from './kinds.ts'

export interface Finding {
  readonly kind: Kind
  /** What the finding is about: `fragment 3`, `node n1`, or an XID. */
  readonly subject: string
  /** The facts behind `detail`. */
  readonly values?: Values
  /** The values in English words; may be empty. */
  readonly detail: string
}

/**
 * What a gateway passes to the node in the same process. The gateway sets the fields, and the node uses them.
 */
export interface AtGateway {
  findings: () => readonly Finding[]
  /** The way to the gateway's services. */
  questions?: AsksServices
  /** What the gateway's services have reported. It is not set if the gateway has an API that tells this itself. */
  services?: () => readonly ServiceState[]
}

export function found(kind: Kind, subject: string, values: Values = {}): Finding {
  const place = values.countedAt ? ` (counted at ${values.countedAt})` : ''
  return { kind, subject, values, detail: describe(kind).detail(values) + place }
}

/** Removes duplicates, because several processes may report the same finding. */
export function distinct(findings: readonly Finding[]): Finding[] {
  return [...new Map(findings.map((one) => [`${one.kind} ${one.subject} ${one.detail}`, one])).values()]
}

/** Marks a finding as one from a list that was cut. */
export function withMore(finding: Finding): Finding {
  return { ...finding, values: { ...finding.values, hasMore: 1 } }
}

export function hasMore(findings: readonly Finding[]): boolean {
  return findings.some(({ values }) => values?.hasMore)
}

export function subjectsOf(findings: readonly Finding[]): string[] {
  return [...new Set(findings.map(({ subject }) => subject))]
}

/** Reads findings of another process, which may be of another version: what is not understood is left out. */
export function readFindings(list: unknown): Finding[] {
  if (!Array.isArray(list)) return []
  return list.flatMap((one) => {
    const { kind, subject, detail, values } = (one ?? {}) as Partial<Finding>
    if (!isKind(kind) || typeof subject !== 'string' || typeof detail !== 'string') return []
    return { kind, subject, detail, ...(values && typeof values === 'object' && { values }) }
  })
}

/** Whether a store outage affects only some processes, while the others do their work. */
export function isPartial({ values }: Pick<Finding, 'values'>): boolean {
  return String(values?.advice).startsWith('others-serve')
}

export function hidesOthers(finding: Finding): boolean {
  return finding.kind === 'no-leader' || (finding.kind === 'store-outage' && !isPartial(finding))
}
