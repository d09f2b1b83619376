// The halt note, which keeps every process from using a store, also after a restart, until an operator accepts the
// loss. The note lies in the affected store itself, so it disappears when the newest data is brought back.

import { deflateSync, inflateSync } from 'node:zlib'
import { errorText } from '../../base/errors.ts'
import { isSameOrigin } from '../../link/store-id.ts'
import { Keys } from '../../replication/keys.ts'
import { type Lane, StorageError } from '../../storage/common/port.ts'
import { parseNote } from './stored-note.ts'
import { isTransient } from './transient.ts'

export const MAX_REPORTS = 8
/** Time for a process that was not stopped to find the note, which it reads every second (ms). */
export const HALT_MS = 3_000
const ANY_ID = '*'
/** Version 2.0 has left an entry under this name in the note of each store that it put on hold. It is no report. */
const HOLD_MARK = 'the hold'

/** What a process knew of a fragment when it halted. */
export interface KnownFragment {
  readonly fragment: number
  readonly index: number
  /** Some of the fragment's open transactions. */
  readonly xids: readonly string[]
  /**
   * The transactions that the fragment's newest records have changed: see `packTransactions`. Versions before 0.6 leave
   * this out.
   */
  readonly recent?: string
  /** `recent` is complete from this record on. */
  readonly recentFrom?: number
}

/** The last confirmed record that has changed a transaction, and its last confirmed status. 0: not known. */
export type KnownTransaction = readonly [xid: string, index: number, status: number]

/**
 * Compresses as many of the last transactions in `all` as fit into `bytes`.
 * @param from the first record that `all` covers
 */
export function packTransactions(
  all: readonly KnownTransaction[],
  from: number,
  bytes: number
): Pick<KnownFragment, 'recent' | 'recentFrom'> {
  for (let count = all.length; ;) {
    const recent = deflateSync(JSON.stringify(all.slice(all.length - count))).toString('base64')
    const left = all.at(-count - 1)
    if (recent.length <= bytes || count === 0) return { recent, recentFrom: Math.max(from, left ? left[1] + 1 : 0) }
    count = Math.floor((0.9 * count * bytes) / recent.length)
  }
}

export function unpackTransactions({ recent }: KnownFragment): KnownTransaction[] {
  return recent ? JSON.parse(String(inflateSync(Buffer.from(recent, 'base64')))) : []
}

export interface HaltReport {
  /** `moved`: a final backup has taken the data elsewhere, or the cluster has gone on with another copy. */
  readonly kind: 'lost' | 'moved'
  /** The full id of the data that the reporter had. */
  readonly id: string
  readonly node: string
  /** Unix ms. */
  readonly at: number
  readonly evidence: string
  /** The number of stores over which the reporter's data was spread. */
  readonly stores?: number
  readonly fragments: readonly KnownFragment[]
}

/** A process has found the report of another one. */
export class Halted extends StorageError {
  readonly report: HaltReport

  constructor(report: HaltReport) {
    super(errorText(codeOf(report), report.evidence), { kind: 'data' })
    this.report = report
  }
}

export const codeOf = ({ kind }: HaltReport) => (kind === 'moved' ? 'SEATA_STORE_MOVED' : 'SEATA_STORE_LOST_DATA')

/** A damaged note still stops every process. */
export function reportsIn(note: Buffer | null | undefined, keys: Keys): HaltReport[] {
  if (!note) return []
  const damaged = {
    kind: 'lost',
    id: ANY_ID,
    node: 'a process',
    at: 0,
    evidence: `the note ${keys.halt} is damaged`,
    fragments: []
  } as const
  const entries = parseNote<HaltReport[]>(note, (reports) => reports.every(isIntact)) ?? [damaged]
  return entries.filter(({ node }) => node !== HOLD_MARK)
}

function isIntact({ kind, id, node, at, fragments }: HaltReport): boolean {
  const isKnown = (one: KnownFragment) =>
    one.fragment >= 0 && one.index >= 0 && Array.isArray(one.xids) && unpackTransactions(one)
  return (
    ['lost', 'moved'].includes(kind) &&
    typeof id === 'string' &&
    typeof node === 'string' &&
    at >= 0 &&
    fragments.every(isKnown)
  )
}

/** @param id the full id of the data in the store */
export const isAbout = (report: HaltReport, id: string): boolean => report.id === id || report.id === ANY_ID

/** Whether a peer has reported about the data that the store had before it was emptied, and got this id. */
export const isOfEarlierPeer = (report: HaltReport, id: string): boolean =>
  isTransient(report.node) && !isSameOrigin(report.id, id)

/**
 * Finds the report that stops this process. A report about other data binds only its author, so a stray process cannot
 * stop the cluster that has the store now. But peers return under new names, and may have founded that cluster in their
 * emptied store. So the report of a peer binds all peers, until a restore.
 * @param id the full id of the data in the store; empty if there is none
 */
export function bindingReport(reports: readonly HaltReport[], id: string, node: string): HaltReport | undefined {
  const isSuccessor = (report: HaltReport) => isTransient(node) && isOfEarlierPeer(report, id)
  return reports.find((report) => id === '' || isAbout(report, id) || report.node === node || isSuccessor(report))
}

/**
 * Adds a report to the halt note. Of reports that are added at the same moment, only one may remain. Rejects with
 * StorageError.
 * @param isRepeated the report was added before, so a missing note means that an operator has accepted the loss
 */
export async function addReport(lane: Lane, cluster: string, report: HaltReport, isRepeated = false): Promise<void> {
  const keys = new Keys(cluster, 'meta')
  const reports = reportsIn(await lane.get(keys.halt), keys)
  if (reports.some(({ node, at }) => node === report.node && at === report.at)) return
  if (isRepeated && reports.length === 0) return
  const next = [...reports.slice(0, MAX_REPORTS - 1), report]
  await lane.set(keys.halt, Buffer.from(JSON.stringify(next)))
}
