// What the leader remembers of a transaction for operators: why it was decided, and what went wrong. These notes are
// not part of the replicated state: the next leader only knows what logged-notes.ts has put into the log.
import type { Cause, TransactionEvent } from '../../operator/operator.ts'
import type { LoggedNote } from './effects.ts'
import type { MemoryBudget } from './memory-budget.ts'

export interface Note {
  readonly kind: TransactionEvent['kind']
  /** Unix ms. If the same thing happens again and again, the last time. */
  readonly at: number
  /** How often it has happened. */
  readonly times: number
  /** 0n if it is about the whole transaction. */
  readonly branchId: bigint
  /** The status of the branch for `report` and `answer`, otherwise that of the transaction; 0 if there is none. */
  readonly status: number
  /** The RM's message, or for `refused` the transaction that holds the row. */
  readonly text: string
  /** `table:key`, for `refused`. */
  readonly row: string
  /** The time since the call (ms), for `answer` and `no-answer`, if this leader made it. */
  readonly took?: number | undefined
}

/** The text of a `report` about a failed XA branch. */
export const COMMITTED_WITHOUT = 'The transaction was committed without this branch.'

type Happened = Omit<Note, 'at' | 'times'>

/**
 * Limit for the notes of a transaction. Further notes replace those in the middle, because the first and the newest
 * tell most.
 */
const MAX_NOTES = 64
const FIRST_NOTES = 16
/** The same limits for the notes in the log, which take space in every snapshot. */
export const MAX_LOGGED = 40
const FIRST_LOGGED = 8
/** Characters of a row's name that are kept. */
const MAX_ROW = 500

/** @typeParam B a branch */
export class Notes<B> {
  /** When the transaction was decided (Unix ms); 0 if it is undecided, or an earlier leader decided it. */
  decidedAt = 0
  cause: Cause | null = null
  /** The report that came with the decision: see wire/work-report.ts. */
  work = ''
  /** The labels that came with the decision: see wire/labels.ts. */
  labels = ''
  /** How often phase two was tried without success. */
  attempts = 0
  /** Only unusual events. The times of the others are kept in the branches. */
  list: Note[] = NOTHING
  /** The branches that phase two has finished. */
  done: B[] | null = null
}

/** Shared by all transactions without notes. Never changed. */
const NOTHING: Note[] = []

/** A transaction, for which nothing may have been noted yet. */
interface Noted<B> {
  notes: Notes<B> | null
}

export function note<B>(
  { now, memory }: { readonly now: number; readonly memory?: MemoryBudget },
  session: Noted<B>,
  kind: Note['kind'],
  { branchId = 0n, status = 0, text = '', row = '', took }: Partial<Omit<Happened, 'kind'>> = {}
): void {
  const notes = (session.notes ??= new Notes())
  if (memory?.isShort && kind !== 'action') return
  const { list } = notes
  const happened = { kind, branchId, status, text, row: copyOf(row), took }
  // A repetition replaces its earlier note, because the branches may fail in turn for days while an RM is away. An
  // action is merged only with the note just before it.
  const first = kind === 'action' ? list.length - 1 : 0
  const place = list.findLastIndex((known, i) => i >= first && isSame(known, happened))
  const [known] = place < 0 ? [] : list.splice(place, 1)
  const added = { ...happened, at: now, times: (known?.times ?? 0) + 1 }
  if (list.length === 0) notes.list = [added]
  else list.push(added)
  if (list.length > MAX_NOTES) list.splice(FIRST_NOTES, 1)
}

/**
 * Returns the logged notes with one more. A repeated failure of an RM replaces its earlier note, whereas every action
 * of an operator is kept.
 */
export function withNote(logged: readonly LoggedNote[], added: LoggedNote): readonly LoggedNote[] {
  const { kind, branchId, status, who, text } = added
  const isRepeated = (known: LoggedNote) =>
    who === '' && known.kind === kind && known.branchId === branchId && known.status === status && known.text === text
  const others = logged.filter((known) => !isRepeated(known))
  return [...(others.length < MAX_LOGGED ? others : others.toSpliced(FIRST_LOGGED, 1)), added]
}

function isSame(a: Happened, b: Happened): boolean {
  return a.kind === b.kind && a.branchId === b.branchId && a.status === b.status && a.text === b.text && a.row === b.row
}

/** Copies a row's name, because it is a slice of a lock key, which would otherwise stay in memory with it. */
function copyOf(row: string): string {
  return row === '' ? row : Buffer.from(row.slice(0, MAX_ROW)).toString()
}

export function noteDecision<B>({ now }: { readonly now: number }, session: Noted<B>, cause: Cause): void {
  const notes = (session.notes ??= new Notes())
  notes.decidedAt = now
  notes.cause = cause
}
