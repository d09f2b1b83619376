// What `accept-loss` has found and will do, as plain data. planner.ts makes it, and carry-out.ts follows it.
import type { HaltReport } from '../../cluster/metadata/halt.ts'
import type { Effect } from '../../core/model/effects.ts'

/** The first and the last index of a run of records. */
export type Run = readonly [first: number, last: number]

export interface LostRecords {
  readonly fragment: number
  /** The records that are missing or damaged. It is empty if others have taken their place. */
  readonly runs: readonly Run[]
  /** Up to this record, no process remembers what the lost records contained. Null: processes remember all of them. */
  readonly forgottenUpTo: number | null
}

/** What is known of a transaction that was open, or that the lost records have changed. */
export interface Verdict {
  readonly xid: string
  /** `conflicting`: the log has forked, and both decisions were confirmed. */
  readonly outcome: 'commit' | 'rollback' | 'unknown' | 'conflicting'
  /** Whether the coordinator has the transaction afterwards, or had ended it. */
  readonly isKept: boolean
  /** What a person has to find: its outcome, or branches that were registered in lost records. */
  readonly needs: 'outcome' | 'branches' | 'nothing'
}

/** The part of the plan that the operator agrees to. */
export interface Loss {
  readonly reports: readonly (HaltReport & { readonly url: string })[]
  readonly lostRecords: readonly LostRecords[]
  /** More may be missing than `lostRecords` shows, because not every process has reported how far its logs had got. */
  readonly isOpenEnded: boolean
  readonly transactions: readonly Verdict[]
  /** The coordinator starts on hold, because the loss needs a person. */
  readonly isOnHold: boolean
  /** Records of the cluster log that a further store still has. */
  readonly recovered: number
  /** Further stores that the nodes had, and that the cluster log does not name. Their fragments are given up. */
  readonly forgottenStores: number
  /** The id that the store will have, if damage may have changed it. */
  readonly newStoreId: string | null
  /** Nothing is left, so a new cluster will begin. */
  readonly isEmpty: boolean
  /** No process has halted, but a repair waits for answers. */
  readonly isRepairing: boolean
  /** The missing writes may still arrive. This is no reason to refuse: a hosted database may never stop replicating. */
  readonly isReplicating: boolean
}

/** What says how much is missing beyond the listed records. */
export type Unknowns = Pick<Loss, 'isOpenEnded' | 'forgottenStores'>

/** Whether a person has to settle transactions, or to search the services for branches. */
export function needsPerson({
  transactions,
  lostRecords,
  isOpenEnded,
  forgottenStores
}: Pick<Loss, 'transactions' | 'lostRecords'> & Unknowns): boolean {
  return (
    transactions.some(({ needs }) => needs !== 'nothing') ||
    lostRecords.some(({ forgottenUpTo }) => forgottenUpTo !== null) ||
    isOpenEnded ||
    forgottenStores > 0
  )
}

/** A snapshot that replaces a fragment's log. Its state is that of the kept records, with `effects` applied. */
export interface Replacement {
  readonly effects: readonly Effect[]
  /** The lead record that the snapshot follows. */
  readonly index: number
  readonly term: number
  /** The number of the manifest before the new one. */
  readonly manifest: number
  /** Damaged records behind the lead record, which the log would meet as it grows. */
  readonly strays: readonly number[]
}

export interface FragmentPlan {
  readonly fragment: number
  /** The position of the fragment's store in the cluster's list. */
  readonly store: number
  /** The last record that can be read in order. */
  readonly has: number
  readonly replacement: Replacement | null
  /** How many intact records behind `has` the plan has taken into account. */
  readonly salvaged: number
  /** The former end of the log, around which late records were searched; null if none were. */
  readonly searchedAround: number | null
  /** Whatever lies behind the end of the log has arrived late, and is deleted. */
  readonly dropsLate: boolean
}

/** Values for the cluster log or the groups' log, in the order in which they are written. Null deletes the key. */
export type Writes<Value = Buffer | null> = readonly (readonly [key: string, value: Value])[]

export type ClusterLogPlan =
  /** Substitutes replace lost records. */
  | { readonly kind: 'mend'; readonly writes: Writes }
  /** The log is whole up to `version`, and `writes` has the later records that a further store still has. */
  | {
      readonly kind: 'complete'
      readonly version: number
      readonly writes: Writes<Buffer>
      readonly dropsLate: boolean
    }

export interface Plan {
  readonly loss: Loss
  /** The reports that the stores had, as opposed to those of the command itself. */
  readonly recorded: readonly HaltReport[]
  /** The full id of the data afterwards. */
  readonly id: string
  readonly fragments: readonly FragmentPlan[]
  readonly clusterLog: ClusterLogPlan
  readonly groupLog: Writes
  /** The newest layout that a fragment knows of. */
  readonly fence: number
  /**
   * - `halt`: logs are replaced or a repair is given up, so no process may go on from what it has in memory.
   * - `leave`: only the notes that have halted processes are removed.
   */
  readonly processes: 'halt' | 'leave'
}
