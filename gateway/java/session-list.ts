// Reads a list of sessions that is longer than a page of the console, while the list changes. Reading page after page
// would miss sessions, so each store has its own way to prove that none was missed.
import type { JavaSession, Page } from './console-client.ts'
import { type JavaMode, keepsInMemory } from './java-url.ts'

/** The largest page, and the most pages, in db mode, and in redis mode since Seata 2.6. */
export const PAGE_SIZE = 100
const MAX_PAGES = 999
/** After this many requests, no further pass over a table begins. */
const MAX_REQUESTS = 500
/** The pages of successive passes over a table end at different rows. */
const SIZES = [PAGE_SIZE, 89, 97, 79, 83, 73]

export type ReadPage = (number: number, size: number) => Promise<Page<JavaSession>>

export interface SessionList {
  readonly sessions: readonly JavaSession[]
  /** Whether `sessions` includes every session that was in the list during the whole reading. */
  readonly isComplete: boolean
}

/**
 * Whether a first page is the whole list. Neither number alone shows it: sessions may end between the count and the
 * reading of the page.
 */
export function isWhole({ items, total }: Page<unknown>, size = PAGE_SIZE): boolean {
  return items.length < size && total < size
}

/**
 * @param first the first page with PAGE_SIZE
 * @param isEnough whether the caller can do without a complete list, given these sessions
 */
export function readList(
  mode: JavaMode,
  first: Page<JavaSession>,
  read: ReadPage,
  isEnough: (sessions: readonly JavaSession[]) => boolean
): Promise<SessionList> {
  if (keepsInMemory(mode)) return readAtOnce(first, read)
  // Rows of a table are also recognized by `gmtCreate`, because nothing else fails if the URL says redis for servers
  // with a database.
  const isTable = mode === 'db' || first.items.some(({ gmtCreate }) => gmtCreate)
  return isTable ? readTable(first, read, isEnough) : readBackwards(first, read)
}

/** Servers that keep their sessions in memory take any page size. */
async function readAtOnce(first: Page<JavaSession>, read: ReadPage): Promise<SessionList> {
  for (let { total } = first; ;) {
    const size = 2 * total + PAGE_SIZE
    const page = await read(1, size)
    if (isWhole(page, size)) return { sessions: page.items, isComplete: true }
    total = Math.max(page.total, size)
  }
}

/**
 * Redis appends to its lists, so a session only moves towards the first page. It cannot slip past a reader who goes the
 * same way.
 */
async function readBackwards({ items, total }: Page<JavaSession>, read: ReadPage): Promise<SessionList> {
  const pages = Math.max(1, Math.ceil(total / PAGE_SIZE))
  if (pages > MAX_PAGES) return { sessions: items, isComplete: false }
  const sessions = new Map<string, JavaSession>()
  for (let number = pages; number > 0; number--)
    for (const session of (await read(number, PAGE_SIZE)).items) sessions.set(session.xid, session)
  return { sessions: [...sessions.values()], isComplete: true }
}

/**
 * A database lists the newest sessions first, but those of one second in any order, which may differ for each page. So
 * passes are repeated.
 */
async function readTable(
  first: Page<JavaSession>,
  read: ReadPage,
  isEnough: (sessions: readonly JavaSession[]) => boolean
): Promise<SessionList> {
  const seen = new TablePages()
  for (let pass = 0; ; pass++) {
    const size = SIZES[pass % SIZES.length]!
    for (let number = 1; number <= MAX_PAGES; number++) {
      const page = pass === 0 && number === 1 ? first : await read(number, size)
      seen.add(page, number, size)
      if (page.items.length < size) break
    }
    const { sessions, isComplete } = seen
    if (isComplete || isEnough(sessions) || seen.pages >= MAX_REQUESTS) return { sessions, isComplete }
  }
}

interface Sighting {
  readonly session: JavaSession
  /** The first and the last page that had the session, in the order of the requests. */
  readonly first: number
  readonly last: number
}

/** The pages of a table that were read. Each is the result of one query, so it is true of one moment. */
class TablePages {
  readonly #sightings = new Map<string, Sighting>()
  /** The length of the list just after each page. */
  readonly #totals: number[] = []
  /** A page has all sessions that were created between those of its first and last row, both excluded. */
  readonly #spans: { readonly newest: number; readonly oldest: number }[] = []
  /** When the newest session of the first page was created. Newer ones were not in the list then. */
  #start = Number.POSITIVE_INFINITY

  add({ items, total }: Page<JavaSession>, number: number, size: number): void {
    const now = this.pages
    this.#totals.push(total)
    for (const session of items)
      this.#sightings.set(session.xid, { session, first: this.#sightings.get(session.xid)?.first ?? now, last: now })
    const times = items.map(({ gmtCreate }) => Number(gmtCreate ?? Number.NaN))
    const isSorted = times.every((time, i) => time <= (times[i - 1] ?? time))
    if (!isSorted || (number > 1 && items.length === 0)) return
    if (now === 0) this.#start = times[0] ?? 0
    this.#spans.push({
      newest: number === 1 ? Number.MAX_VALUE : times[0]!,
      oldest: items.length < size ? Number.NEGATIVE_INFINITY : times.at(-1)!
    })
  }

  get pages(): number {
    return this.#totals.length
  }

  get sessions(): JavaSession[] {
    return [...this.#sightings.values()].map(({ session }) => session)
  }

  get isComplete(): boolean {
    return this.#coversAllTimes() || this.#matchesTotal()
  }

  /**
   * The proof for a list that keeps changing. It needs pages that overlap, so it fails if about a page of sessions are
   * of the same second.
   */
  #coversAllTimes(): boolean {
    let uncovered = this.#start
    for (const { newest, oldest } of this.#spans.toSorted((a, b) => b.newest - a.newest))
      if (newest > uncovered) uncovered = Math.min(uncovered, oldest)
    return uncovered === Number.NEGATIVE_INFINITY
  }

  /**
   * The proof for a list that stands still for a moment. A session that was seen before and after a count was counted,
   * so no other one was.
   */
  #matchesTotal(): boolean {
    const changes = this.#totals.map(() => 0)
    for (const { first, last } of this.#sightings.values()) {
      changes[first]!++
      changes[last]!--
    }
    let known = 0
    return this.#totals.some((total, i) => (known += changes[i]!) === total)
  }
}
