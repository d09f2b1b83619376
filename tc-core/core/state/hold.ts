// The part of a fragment's state that says what is on hold. transactions/hold.ts explains the rules.
import type { MessageOf } from '../../base/schema.ts'
import type { HoldChanged } from '../model/effects.ts'

export class Hold {
  /** Whether the whole fragment is on hold. */
  isOn = false
  /** While it is: the time after which nothing is known (Unix ms); 0 if not even that time is known. */
  since = 0
  /** The undecided transactions that an operator has paused. They stay on hold when the fragment does not. */
  readonly paused = new Set<string>()

  /** Whether this transaction is on hold. Other fragments' transactions and unknown ones count too while `isOn`. */
  covers(xid: string): boolean {
    return this.isOn || (this.paused.size > 0 && this.paused.has(xid))
  }

  change({ isOn, since }: MessageOf<typeof HoldChanged>): void {
    // If a backup was taken on hold, nothing is known since the time of the first backup.
    this.since = isOn && this.isOn ? Math.min(this.since, since) : since
    this.isOn = isOn
  }

  decided(xid: string): void {
    if (this.paused.size > 0) this.paused.delete(xid)
  }
}
