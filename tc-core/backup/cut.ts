// Chooses where the copies of the logs end. They are read at different moments, so one may contain a record whose cause
// is not in the copy of another. For example, a home has freed a row and given it to the next transaction, while the
// copy of the owner's log lacks the commit of the first one. A consistent cut has the causes of all its records. It is
// a state that a crash of all nodes could have left, so ordinary recovery applies to it.
import { Reader } from '../base/bytes.ts'
import {
  BranchChanged,
  type Effect,
  HomeFreed,
  RowsLocked,
  RowsUnlocked,
  readEffect,
  SessionBegun,
  SessionEnded,
  StatusChanged
} from '../core/model/effects.ts'
import type { Record } from '../replication/record.ts'
import { fragmentOf } from '../wire/xid.ts'

/**
 * The steps of a transaction that an effect stands for, and the steps in other logs that precede it if they happen at
 * all.
 */
interface Steps {
  readonly is?: readonly string[]
  readonly follows?: readonly string[]
}

/** When in doubt, declare a cause: a needless one only makes the cut later. */
function stepsOf(effect: Effect, fragment: number): Steps {
  switch (effect.type) {
    case SessionBegun.code:
      return { is: ['begun'] }
    case RowsLocked.code:
      return { is: ['locked', `locked ${effect.branchId}`], follows: ['begun'] }
    case BranchChanged.code:
      return { follows: [`locked ${effect.branchId}`] }
    case StatusChanged.code:
      return { follows: ['locked'] }
    case RowsUnlocked.code:
      if (fragmentOf(effect.xid) === fragment) return { is: [`released ${effect.branchId}`] }
      return {
        is: ['freed', `freed ${effect.branchId} at ${fragment}`],
        follows: ['released 0', `released ${effect.branchId}`]
      }
    case HomeFreed.code:
      return { follows: effect.branchIds.map((branchId) => `freed ${branchId} at ${effect.home}`) }
    case SessionEnded.code:
      return { follows: ['freed'] }
    default:
      return {}
  }
}

/**
 * How many records of each log belong to the earliest consistent cut that has at least `least` of them.
 * @param logs the newest records, by fragment. All earlier ones are in the cut, and their causes are among those or
 * among the first `least`
 */
export function consistentCut(
  logs: readonly (readonly Pick<Record, 'payload'>[])[],
  least: readonly number[]
): number[] {
  const places = new Map<string, [fragment: number, count: number][]>()
  const causes = logs.map((records, fragment) =>
    records.map(({ payload }, i) => {
      const needed: string[] = []
      for (const r = new Reader(payload); r.left > 0;) {
        const effect = readEffect(r)
        const { is = [], follows = [] } = stepsOf(effect, fragment)
        for (const step of follows) needed.push(`${effect.xid} ${step}`)
        for (const step of is.map((step) => `${effect.xid} ${step}`))
          places.set(step, [...(places.get(step) ?? []), [fragment, i + 1]])
      }
      return needed
    })
  )
  const cut = logs.map(() => 0)
  const open = least.map((count, fragment) => [fragment, count] as const)
  for (let next = open.pop(); next; next = open.pop()) {
    const [fragment, count] = next
    while (cut[fragment]! < count) {
      for (const step of causes[fragment]![cut[fragment]!++]!) open.push(...(places.get(step) ?? []))
    }
  }
  return cut
}
