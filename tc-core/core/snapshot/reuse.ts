// Lets a snapshot leave out the packed items that an earlier one contains. A packed item never changes, because any use
// unpacks it. So while it is packed, its bytes are still those in the earlier snapshot, the *base*.
import type { Records } from '../packed/records.ts'

/** Bytes of the base that belong in a snapshot, after `at` of its own bytes. */
export interface Reused {
  readonly at: number
  readonly start: number
  length: number
}

export interface Reuse {
  /** Called for each packed item, when the snapshot has `at` bytes. Returns true if the item is to be left out. */
  leavesOut(records: Records, number: number, at: number): boolean
}

/** For a full snapshot that becomes the base. It ends the use of the previous one. */
export class NewBase implements Reuse {
  constructor(all: readonly Records[]) {
    for (const records of all) records.forgetBase()
  }

  leavesOut(records: Records, number: number, at: number): boolean {
    records.noteInBase(number, at)
    return false
  }
}

/** For a delta. Items keep their order, so the ranges ascend. */
export class Delta implements Reuse {
  readonly ranges: Reused[] = []

  leavesOut(records: Records, number: number, at: number): boolean {
    const start = records.startInBase(number)
    if (start === 0) return false
    const length = records.lengthOf(number)
    const last = this.ranges.at(-1)
    if (last?.at === at && last.start + last.length === start) last.length += length
    else this.ranges.push({ at, start, length })
    return true
  }
}
