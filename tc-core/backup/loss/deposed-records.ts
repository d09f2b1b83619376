// A leader may have a record in flight when it is deposed. That record lands right after its successor's claim, and
// nobody is ever told of its effects. Whoever reads only a part of a log has to recognize it without the claim too.
import { type Record, RecordKind } from '../../replication/record.ts'

/**
 * The same records, but those of deposed leaders have no effects.
 * @param records the oldest first
 * @param read the log is known without a gap up to this index
 */
export function withoutDeposed(records: readonly Record[], read = 0): Record[] {
  let term = 0
  return records.map((record, i) => {
    const followsGap = record.index > (records[i - 1]?.index ?? read) + 1
    const next = records[i + 1]
    // If the claim is in the gap, the next record shows that a later term had begun.
    if (followsGap && next?.index === record.index + 1) term = Math.max(term, termBefore(next))
    term = Math.max(term, record.term)
    return record.term < term ? { ...record, payload: Buffer.alloc(0) } : record
  })
}

const termBefore = ({ kind, term }: Record): number => (kind === RecordKind.Lead ? term - 1 : term)
