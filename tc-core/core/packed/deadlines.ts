// When packed sessions began, and when they are due. There may be a million, so they do not each get a timer of the
// leader.

const PAGE = 4096

interface Page {
  /** Unix ms. Infinity where there is no session. */
  readonly begun: Float64Array
  readonly due: Float64Array
  /** In ms after the begin. */
  readonly timeouts: Float64Array
  /** No session of this page is due earlier. */
  earliest: number
  /** The slot at which `findDue` continues. It has found no due session before it. */
  from: number
}

export class Deadlines {
  #pages: Page[] = []
  #size = 0
  /** No session is due earlier (Unix ms). */
  next = Number.POSITIVE_INFINITY
  /** No session has begun later. */
  #latest = 0

  set(number: number, begun: number, timeout: number, due: number): void {
    const at = Math.floor(number / PAGE)
    while (at >= this.#pages.length) this.#pages.push(newPage())
    this.#size++
    const page = this.#pages[at]!
    page.begun[number % PAGE] = begun
    page.timeouts[number % PAGE] = timeout
    page.due[number % PAGE] = due
    page.earliest = Math.min(page.earliest, due)
    page.from = Math.min(page.from, number % PAGE)
    this.next = Math.min(this.next, due)
    this.#latest = Math.max(this.#latest, begun)
  }

  dueOf(number: number): number {
    return this.#pages[Math.floor(number / PAGE)]!.due[number % PAGE]!
  }

  begunAt(number: number): number {
    return this.#pages[Math.floor(number / PAGE)]!.begun[number % PAGE]!
  }

  clear(number: number): void {
    const page = this.#pages[Math.floor(number / PAGE)]!
    page.begun[number % PAGE] = Number.POSITIVE_INFINITY
    page.due[number % PAGE] = Number.POSITIVE_INFINITY
    if (--this.#size > 0) return
    this.#pages = []
    this.next = Number.POSITIVE_INFINITY
  }

  /** The number of a session that is due; -1 if none is. The caller removes it. */
  findDue(now: number): number {
    while (this.next <= now) {
      const at = this.#pages.findIndex(({ earliest }) => earliest <= now)
      const page = this.#pages[at]
      if (page) {
        for (; page.from < PAGE; page.from++) if (page.due[page.from]! <= now) return at * PAGE + page.from
        page.earliest = least(page.due)
        page.from = 0
      }
      this.next = this.#pages.reduce((next, { earliest }) => Math.min(next, earliest), Number.POSITIVE_INFINITY)
    }
    return -1
  }

  /**
   * Brings deadlines forward, so that no session waits longer than its whole timeout from now on. The clock of an
   * earlier leader may have been ahead.
   */
  limit(now: number): void {
    if (this.#latest <= now) return
    for (const page of this.#pages) {
      for (const [i, begun] of page.begun.entries()) {
        if (begun > now && begun < Number.POSITIVE_INFINITY)
          page.due[i] = Math.min(page.due[i]!, now + page.timeouts[i]! + 1)
      }
      page.earliest = least(page.due)
      page.from = 0
    }
    this.#latest = now
    this.next = this.#pages.reduce((next, { earliest }) => Math.min(next, earliest), Number.POSITIVE_INFINITY)
  }
}

function newPage(): Page {
  const never = () => new Float64Array(PAGE).fill(Number.POSITIVE_INFINITY)
  return { begun: never(), due: never(), timeouts: new Float64Array(PAGE), earliest: Number.POSITIVE_INFINITY, from: 0 }
}

function least(times: Float64Array): number {
  let first = Number.POSITIVE_INFINITY
  for (let i = 0; i < times.length; i++) if (times[i]! < first) first = times[i]!
  return first
}
