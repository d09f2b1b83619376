// Replicas pack idle transactions in most runs, each one when it wants to, and far more often than in production, and leaders write deltas however
// little they save. Also the deliberate bugs of packing.
import { Deadlines } from '../../tc-core/core/packed/deadlines.ts'
import { Packed } from '../../tc-core/core/packed/packed-map.ts'
import { PackedOwners } from '../../tc-core/core/packed/packed-owners.ts'
import { PackedSessions } from '../../tc-core/core/packed/packed-sessions.ts'
import { Records } from '../../tc-core/core/packed/records.ts'
import { IdlePacker } from '../../tc-core/replica/common/idle-packer.ts'
import { SnapshotBase } from '../../tc-core/replica/leader/snapshot-base.ts'
import { packAll } from '../tc-core/core/harness.ts'
import type { Random } from '../tc-core/core/random.ts'

/** The shares of steps and records after which everything is packed. A run has one of them. */
const SHARES = [0, 0.1, 0.5, 1]

/**
 * Lasts until the returned function is called.
 * @param aim the bug for which the run is made; `bug`: the one that it has
 */
export function packOften(random: Random, aim: string | undefined, bug: string | undefined): () => void {
  const { turn } = IdlePacker.prototype
  const { set } = Deadlines.prototype
  const { wakeOwners } = PackedOwners.prototype
  const { line } = PackedSessions.prototype
  const { takesDelta } = SnapshotBase.prototype
  const { remove } = Records.prototype
  const share = aim?.startsWith('packed-') || aim === 'base-stays' ? 1 : random.pick(SHARES)
  IdlePacker.prototype.turn = (state) => {
    if (share > 0 && random.next() < share) packAll(state)
  }
  SnapshotBase.prototype.takesDelta = (all) => all.some(({ inBase }) => inBase > 0)
  if (bug === 'packed-delta')
    Records.prototype.remove = function (number) {
      const start = this.startInBase(number)
      remove.call(this, number)
      if (start > 0 && this.size > 0) this.noteInBase(number, start)
      return false
    }
  if (bug === 'packed-rows') PackedOwners.prototype.wakeOwners = () => {}
  if (bug === 'packed-deadline')
    Deadlines.prototype.set = function (number, begun, timeout) {
      set.call(this, number, begun, timeout, Number.POSITIVE_INFINITY)
    }
  if (bug === 'packed-needed')
    PackedSessions.prototype.line = function () {
      const packed = new Set<number>()
      const first = line.call(this)
      for (let next = first.after(0); next; next = first.after(next.sequence))
        if (next instanceof Packed) packed.add(next.sequence)
      const { after } = line.call(this)
      return {
        after(sequence) {
          let next = after(sequence)
          while (next && !(next instanceof Packed) && packed.has(next.sequence)) next = after(next.sequence)
          return next
        }
      }
    }
  return () => {
    IdlePacker.prototype.turn = turn
    SnapshotBase.prototype.takesDelta = takesDelta
    Records.prototype.remove = remove
    Deadlines.prototype.set = set
    PackedOwners.prototype.wakeOwners = wakeOwners
    Reflect.deleteProperty(PackedSessions.prototype, 'line')
  }
}
