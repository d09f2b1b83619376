// The last record of a log that a replica has. Replicas compare theirs to notice a store that has lost records.

export interface LogEnd {
  readonly index: number
  /** The highest term up to that record; 0 if it is not known. */
  readonly term: number
  /** The process that led in that term, if known. */
  readonly writer?: bigint | undefined
}

export const NO_RECORDS: LogEnd = { index: 0, term: 0 }

/**
 * Chooses the end to remember. After a loss, each log may lack the other's last record: then the end that was known
 * first is kept as evidence.
 */
export function furthest(known: LogEnd, next: LogEnd): LogEnd {
  return lacks(next, known) ? known : next
}

/**
 * Whether a log that ends at `own` lacks the record `other`. After a loss, a late write may have put another term's
 * record at the same index.
 */
export function lacks(own: LogEnd, other: LogEnd): boolean {
  if (other.index === own.index) return other.index > 0 && other.term > 0 && other.term !== own.term
  return other.index > own.index || other.term > own.term
}
