// The sessions of a fragment. Those that are undecided and have not been used for a while are packed.
import type { Reader, Writer } from '../../base/bytes.ts'
import { GlobalStatus } from '../../wire/messages/codes.ts'
import { branchBytes, sessionBytes } from '../model/footprint.ts'
import { type Branch, deadlineOf, type Session } from '../model/global-session.ts'
import { readSession, sessionSize, writeSession } from '../model/snapshot-items.ts'
import type { StringPool } from '../model/string-pool.ts'
import { Applications } from './applications.ts'
import { Deadlines } from './deadlines.ts'
import { MAX_PACKED_BYTES, Packed, PackedMap } from './packed-map.ts'
import type { SessionScan } from './scan.ts'

type Names = Pick<Session, 'applicationId' | 'transactionServiceGroup'>

/** The timers of the replica that leads. */
export interface SessionTimers {
  /** The session is packed. Returns when it is due (Unix ms). */
  packed(session: Session): number
  woke(session: Session, due: number): void
}

/** A packed session, as far as it is known without reading it. */
export class SeenSession {
  readonly status = GlobalStatus.Begin
  readonly beginTime: number
  /** A copy of the session as it was seen. */
  readonly asSeen: () => Session
  readonly #sessions: PackedSessions
  readonly #sequence: number

  constructor(sessions: PackedSessions, sequence: number, beginTime: number, asSeen: () => Session) {
    this.#sessions = sessions
    this.#sequence = sequence
    this.beginTime = beginTime
    this.asSeen = asSeen
  }

  /** The session as it is now; undefined if it has ended. */
  get session(): Session | undefined {
    return this.#sessions.at(this.#sequence)
  }
}

export class PackedSessions extends PackedMap<Session> {
  readonly #texts: StringPool
  readonly deadlines = new Deadlines()
  /** How many sessions of each application are packed. */
  readonly applications = new Applications()
  /** Null while this replica does not lead. */
  timers: SessionTimers | null = null
  /** The number of branches of all sessions, and of the packed ones. */
  branches = 0
  packedBranches = 0

  constructor(texts: StringPool) {
    super()
    this.#texts = texts
  }

  addBranch(session: Session, branch: Branch): void {
    session.add(branch)
    this.branches++
    this.objectBytes += branchBytes(branch)
  }

  /** See {@link Session.remove}. */
  removeBranch(session: Session, branchId: bigint, isRecorded: boolean): void {
    const branch = session.remove(branchId, isRecorded)
    if (!branch) return
    this.branches--
    this.objectBytes -= branchBytes(branch)
  }

  override delete(xid: string): Session | undefined {
    const session = super.delete(xid)
    this.branches -= session?.branches.length ?? 0
    return session
  }

  /** Makes an object of a session that is due. Returns false if none is. */
  wakeDue(now: number): boolean {
    const number = this.deadlines.findDue(now)
    if (number < 0) return false
    this.wake(number)
    return true
  }

  /** Takes over a session from a snapshot in its packed form. */
  adopt(session: SessionScan, segment: number, start: number, end: number, sequence: number): void {
    const number = this.records.adopt(sequence, segment, start, end)
    this.enterLater(number, session.xid, session.heapBytes)
    this.branches += session.branches
    this.packedBranches += session.branches
    this.#add(number, session, deadlineOf(session) + 1)
  }

  /** All sessions in order. What is packed is not read, because there may be a million. */
  *seen(): Generator<Session | SeenSession> {
    const line = this.line()
    for (let next = line.after(0); next; next = line.after(next.sequence)) {
      yield next instanceof Packed
        ? new SeenSession(this, next.sequence, this.deadlines.begunAt(next.number), this.copyLater(next))
        : next
    }
  }

  protected weigh(session: Session): number {
    return sessionBytes(session)
  }

  protected canPack(session: Session): boolean {
    const { status, debts, logged, notes, pass, isTried, call, unlock, branches } = session
    if (status !== GlobalStatus.Begin || debts.length > 0 || logged.length > 0) return false
    if (notes || pass || isTried || call || unlock) return false
    if (sessionSize(session, MAX_PACKED_BYTES) > MAX_PACKED_BYTES) return false
    let names = 0
    for (const { round, call, since, until, resourceId, clientId } of branches) {
      // `since` is negative if the clock was set back between the begin and the registration, and then cannot be
      // encoded.
      if (round || call || since < 0 || until !== 0) return false
      names += resourceId.length + clientId.length
    }
    return names <= MAX_PACKED_BYTES
  }

  protected write(w: Writer, session: Session): void {
    writeSession(w, session).next()
  }

  /** When the branches were registered. */
  protected writeNotes(w: Writer, { branches }: Session): void {
    if (branches.some(({ since }) => since > 0)) for (const { since } of branches) w.u53(since)
  }

  protected read(r: Reader, sequence: number, notes: number): Session {
    const session = readSession(r, sequence, this.#texts)
    r.pos = notes
    if (r.left > 0) for (const branch of session.branches) branch.since = r.u53()
    return session
  }

  protected packed(number: number, session: Session): void {
    this.packedBranches += session.branches.length
    this.#add(number, session, this.timers?.packed(session) ?? session.deadline + 1)
  }

  #add(number: number, session: Names & Pick<Session, 'beginTime' | 'timeout'>, due: number): void {
    this.deadlines.set(number, session.beginTime, deadlineOf(session) - session.beginTime, due)
    this.applications.add(session, 1)
  }

  protected woke(number: number, session: Session): void {
    const due = this.deadlines.dueOf(number)
    this.deadlines.clear(number)
    this.packedBranches -= session.branches.length
    this.applications.add(session, -1)
    this.timers?.woke(session, due)
  }
}
