// The data that the writer writes, and the check of what must be there after a power cut.
import type { Lane } from '../../../../tc-core/storage/common/port.ts'

export const HINT = '{crash}:hint'

/** The same format as the key of a log record. */
export const keyOf = (i: number) => `{crash}:e:${String(i).padStart(14, '0')}`

/** From a few bytes to a few pages. */
export const bytesOf = (i: number) => Buffer.alloc(20 + ((i * 7919) % (i % 7 === 0 ? 20_000 : 3_000)), `${i}.`)

/** What was acknowledged up to some moment. */
export class Acknowledged {
  readonly #written = new Set<number>()
  /** Records below `deleted` are deleted; those from there to `#deleting` may be. */
  deleted = 0
  #deleting = 0
  #hint = 0
  /** The index after the last record. */
  next = 0

  constructor(lines = '') {
    for (const line of lines.split('\n')) this.read(line)
  }

  /** Reads a line of the writer. */
  read(line: string): void {
    const [what, a, b] = line.split(' ')
    if (what === 'wrote') {
      this.#written.add(Number(a))
      this.next = Math.max(this.next, Number(a) + 1)
    }
    if (what === 'hint') this.#hint = Number(a)
    else if (what === 'deletes') this.#deleting = Number(b)
    else if (what === 'deleted') this.deleted = Number(b)
  }

  /** Describes what is wrong in the store. */
  async faults(lane: Lane): Promise<string[]> {
    const faults: string[] = []
    for (const i of this.#written) {
      if (i >= this.deleted && i < this.#deleting) continue
      const value = await lane.get(keyOf(i))
      if (i < this.deleted) {
        if (value) faults.push(`record ${i} is back`)
      } else if (!value?.equals(bytesOf(i))) faults.push(`record ${i} is ${value ? 'another' : 'lost'}`)
    }
    const hint = Number((await lane.get(HINT)) ?? 0)
    if (hint < this.#hint) faults.push(`the hint is ${hint}, and was ${this.#hint}`)
    return faults
  }
}
