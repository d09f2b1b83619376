// Turns repeated findings into two notices for each problem: that it has begun, and that it is solved. Several
// processes find the same problem, and one of them, the reporter, sends new ones. A process that has reported a problem
// owns it and also reports its end; if it dies, the reporter takes over.
import { type Finding, hidesOthers, subjectsOf } from '../problems/finding.ts'
import { describe, KIND_NAMES, type Kind } from '../problems/kinds.ts'
import { MAX_SUBJECTS } from '../problems/list.ts'

export interface Notice {
  readonly kind: Kind
  readonly state: 'open' | 'solved'
  readonly findings: readonly Finding[]
  /** How long ago the problem began (ms). */
  readonly age: number
}

/** An open problem that a process has reported, and so owns. */
export interface ReportedProblem {
  readonly kind: Kind
  readonly subjects: readonly string[]
  readonly age: number
}

export interface Observation {
  readonly findings: readonly Finding[]
  /** Whether this process is the one that reports new problems. */
  readonly isReporter: boolean
  /** What all other living processes have reported, by their names. */
  readonly others: ReadonlyMap<string, readonly ReportedProblem[]>
  /** Steady clock (ms). */
  readonly now: number
}

/**
 * If the reporter has not reported a problem or its end within this time (ms), it may be unable to see it. Any other
 * process then reports it.
 */
const REPORTER_TIMEOUT_MS = 10_000
/** An open problem with new subjects is reported again at most this often, unless its kind has `furtherMs` (ms). */
const REPEAT_MS = 300_000
/**
 * If a problem comes back within this time, its `resolveMs` doubles, but not beyond this time (ms). A flapping problem
 * is thus reported as one.
 */
const FLAPPING_MS = 300_000

class Problem {
  readonly kind: Kind
  /** The findings of the latest observation that had any. */
  findings: readonly Finding[] = []
  /** Since when there are findings, and since when there are none (ms). The one that does not apply is 0. */
  foundSince = 0
  goneSince = 0
  /** Since when the problem is open (ms); 0 if it is not. */
  openSince = 0
  solvedAt = Number.NEGATIVE_INFINITY
  /** The problem is over when nothing is found for this long (ms). */
  resolveMs: number
  /** The process that has reported the problem; empty if none has. */
  owner = ''
  /** Since when the owner is dead (ms); 0 while it lives. */
  orphanSince = 0
  reported: ReadonlySet<string> = new Set()
  reportedAt = 0
  /**
   * When each reported subject was last found (ms). A subject that returns while it is still listed here counts as
   * flapping, not as new.
   */
  readonly #known = new Map<string, number>()

  constructor(kind: Kind) {
    this.kind = kind
    this.resolveMs = describe(kind).resolveMs
  }

  observe(findings: readonly Finding[], now: number): void {
    const isFound = findings.length > 0
    if (isFound) this.findings = findings
    this.foundSince = isFound ? this.foundSince || now : 0
    this.goneSince = isFound ? 0 : this.goneSince || now
    for (const { subject } of findings) if (this.#known.has(subject)) this.#known.set(subject, now)
    for (const [subject, at] of this.#known) if (now - at >= FLAPPING_MS) this.#known.delete(subject)
  }

  noteReported(subjects: readonly string[], now: number): void {
    this.reported = new Set(subjects)
    this.reportedAt = now
    for (const subject of subjects) this.#known.set(subject, now)
  }

  /** Whether to report the problem again: it has new or returning subjects, and the last notice is old enough. */
  needsUpdate(now: number): boolean {
    const { furtherMs = REPEAT_MS } = describe(this.kind)
    const age = now - this.reportedAt
    return this.findings.some(({ subject }) =>
      this.#known.has(subject) ? age >= REPEAT_MS && !this.reported.has(subject) : age >= furtherMs
    )
  }

  open(now: number): void {
    const isBack = now - this.solvedAt < FLAPPING_MS
    this.resolveMs = isBack ? Math.min(2 * this.resolveMs, FLAPPING_MS) : describe(this.kind).resolveMs
    this.openSince = this.foundSince
  }

  close(now: number): void {
    this.owner = ''
    this.foundSince = this.openSince = 0
    this.solvedAt = now
    this.#known.clear()
  }

  /** Notes that another process has reported the problem, and owns it. */
  adopt(owner: string, { subjects, age }: ReportedProblem, now: number): void {
    this.owner = owner
    this.orphanSince = 0
    this.openSince ||= now - age
    this.noteReported(subjects, now)
    if (this.foundSince === 0) this.findings = subjects.map((subject) => ({ kind: this.kind, subject, detail: '' }))
  }

  notice(state: Notice['state'], now: number): Notice {
    return { kind: this.kind, state, findings: this.findings, age: now - this.openSince }
  }

  /** Builds a notice that lists the newly affected subjects first, because an alert shows only its first subjects. */
  newFirst(now: number): Notice {
    const wasSent = ({ subject }: Finding) => Number(this.reported.has(subject))
    return { ...this.notice('open', now), findings: this.findings.toSorted((a, b) => wasSent(a) - wasSent(b)) }
  }
}

export class Problems {
  readonly #me: string
  readonly #problems = KIND_NAMES.map((kind) => new Problem(kind))

  /** @param me the name of this process */
  constructor(me: string) {
    this.#me = me
  }

  /** The kinds of open problems, as this process sees it. */
  get open(): readonly Kind[] {
    return this.#problems.flatMap(({ kind, openSince }) => (openSince > 0 ? kind : []))
  }

  /** The open problems, whoever owns them. */
  current(now: number): Notice[] {
    return this.#problems.filter(({ openSince }) => openSince > 0).map((problem) => problem.notice('open', now))
  }

  /** The open problems that this process owns. */
  reported(now: number): ReportedProblem[] {
    const own = this.#problems.filter(({ owner }) => owner === this.#me)
    return own.map(({ kind, reported, openSince }) => ({ kind, subjects: [...reported], age: now - openSince }))
  }

  /** The open problems that this process owns, with their current findings. */
  ongoing(now: number): Notice[] {
    return this.#problems.filter(({ owner }) => owner === this.#me).map((problem) => problem.notice('open', now))
  }

  /** Returns the notices to send now. */
  observe(observation: Observation): Notice[] {
    return this.#problems.flatMap((problem) => {
      problem.observe(
        observation.findings.filter(({ kind }) => kind === problem.kind),
        observation.now
      )
      return this.#isOwnedByOther(problem, observation) ? [] : (this.#update(problem, observation) ?? [])
    })
  }

  /** Whether another process takes care of the problem. */
  #isOwnedByOther(problem: Problem, { others, isReporter, now }: Observation): boolean {
    const me = this.#me
    for (const name of [...others.keys()].sort()) {
      const reported = others.get(name)!.find(({ kind }) => kind === problem.kind)
      // If two processes have reported it at the same time, the first by name keeps it.
      if (!reported || (problem.owner === me && me < name)) continue
      problem.adopt(name, reported, now)
      return true
    }
    const { owner, goneSince } = problem
    if (owner === '' || owner === me) return false
    if (others.has(owner)) {
      // The owner lives and no longer lists the problem, so it has reported the end.
      problem.close(now)
      return true
    }
    problem.orphanSince ||= now
    const isForgotten = goneSince > 0 && now - Math.max(goneSince, problem.orphanSince) >= REPORTER_TIMEOUT_MS
    if (!isReporter && !isForgotten) return true
    problem.owner = me
    // Delay the end, so that the other processes learn of the new owner first, and do not report the end too.
    if (goneSince > 0) problem.goneSince = now
    return false
  }

  #update(problem: Problem, { isReporter, now, findings }: Observation): Notice | null {
    const { kind, foundSince } = problem
    if (foundSince === 0) {
      if (describe(kind).needsStore && findings.some(hidesOthers)) problem.goneSince = now
      if (problem.openSince === 0 || now - problem.goneSince < problem.resolveMs) return null
      const notice = problem.owner === this.#me ? problem.notice('solved', now) : null
      problem.close(now)
      return notice
    }
    if (problem.openSince === 0) {
      if (now - foundSince < describe(kind).openMs) return null
      problem.open(now)
    }
    const isReported = problem.owner === this.#me
    if (isReported && !problem.needsUpdate(now)) return null
    if (!isReported && !isReporter && now - problem.openSince < REPORTER_TIMEOUT_MS) return null
    problem.owner = this.#me
    const notice =
      isReported && problem.findings.length > MAX_SUBJECTS ? problem.newFirst(now) : problem.notice('open', now)
    problem.noteReported(subjectsOf(problem.findings), now)
    return notice
  }
}
