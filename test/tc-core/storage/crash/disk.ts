// A simulated disk with a page cache, which has the worst behaviour that a kernel may have. After a power cut, data that
// was not flushed is there, or missing, or partly there in units of a sector. After a failed flush, its data counts as written and is never written
// again, as on Linux.
import type { Random } from '../../core/random.ts'

const PAGE = 4096
const SECTOR = 512
const NOBODY: ReadonlySet<number> = new Set()

interface Dirty {
  /** Number of the last write to it. */
  readonly write: number
  /** The threads whose flush of it failed. */
  readonly failed: ReadonlySet<number>
}

interface Flush {
  readonly by: number
  /** For each page, its previous content and the last write to it. */
  readonly pages: readonly (readonly [page: number, bytes: Buffer, write: number])[]
  readonly size: number
  /** Number of the last write to the file. */
  readonly write: number
}

class File {
  /**
   * For SQLite's log, which one thread flushes for commits and another one for checkpoints. When one flush fails, Linux reports the error to the
   * other thread with its next flush, and that thread writes everything again. In a recording only one call fails, so the next flush of the other
   * thread counts as that repetition.
   */
  readonly #isLog: boolean
  #cache = Buffer.alloc(0)
  #size = 0
  #disk = Buffer.alloc(0)
  #diskSize = 0
  readonly #dirty = new Map<number, Dirty>()
  /** Writes are numbered. If two flushes overlap, the one that ends last may have begun first, and must not restore older data. */
  #write = 0
  readonly #pageWrites = new Map<number, number>()
  #sizeWrite = 0

  constructor(isLog: boolean) {
    this.#isLog = isLog
  }

  get size(): number {
    return this.#size
  }

  write(at: number, bytes: Buffer): void {
    this.#fit(at + bytes.length)
    bytes.copy(this.#cache, at)
    this.#size = Math.max(this.#size, at + bytes.length)
    this.#touch(at, at + bytes.length)
  }

  truncate(size: number): void {
    this.#fit(size)
    this.#cache.fill(0, size)
    this.#touch(Math.min(size, this.#size), this.#size)
    this.#size = size
  }

  /** Starts a flush of the whole file or of a part. Returns what it covers. */
  begin(by: number, from = 0, to = this.#cache.length): Flush {
    const pages = [...this.#dirty].filter(
      ([page, { failed }]) =>
        page * PAGE < to && (page + 1) * PAGE > from && !(this.#isLog ? failed.has(by) : failed.size > 0)
    )
    return {
      by,
      pages: pages.map(([page, { write }]) => [page, this.#of(this.#cache, page), write]),
      size: this.#size,
      write: this.#write
    }
  }

  end({ by, pages, size, write: last }: Flush, isDone: boolean): void {
    for (const [page, bytes, write] of pages) {
      const dirty = this.#dirty.get(page)
      const isLast = dirty?.write === write
      if (isDone) {
        if (write > (this.#pageWrites.get(page) ?? 0)) {
          bytes.copy(this.#disk, page * PAGE)
          this.#pageWrites.set(page, write)
        }
        if (isLast) this.#dirty.delete(page)
      } else if (isLast) this.#dirty.set(page, { write, failed: new Set([...dirty!.failed, by]) })
    }
    if (!isDone || last < this.#sizeWrite) return
    this.#diskSize = size
    this.#sizeWrite = last
  }

  /** The content after a power cut. Each part that was not flushed survives with probability `kept`. */
  after(r: Random, kept: number, unit: number): Buffer {
    const size = r.next() < kept ? this.#size : this.#diskSize
    const found = Buffer.from(this.#disk)
    for (const page of this.#dirty.keys()) {
      for (let at = page * PAGE; at < (page + 1) * PAGE; at += unit) {
        if (r.next() < kept) this.#cache.copy(found, at, at, at + unit)
      }
    }
    return found.subarray(0, size)
  }

  #of(buffer: Buffer, page: number): Buffer {
    return Buffer.from(buffer.subarray(page * PAGE, (page + 1) * PAGE))
  }

  #touch(from: number, to: number): void {
    this.#write++
    for (let page = Math.floor(from / PAGE); page * PAGE < to; page++)
      this.#dirty.set(page, { write: this.#write, failed: NOBODY })
  }

  #fit(size: number): void {
    if (size <= this.#cache.length) return
    const length = Math.max(2 * this.#cache.length, Math.ceil(size / PAGE) * PAGE)
    const grown = (old: Buffer) => Buffer.concat([old, Buffer.alloc(length - old.length)])
    this.#cache = grown(this.#cache)
    this.#disk = grown(this.#disk)
  }
}

/** Files and directories by path. A name is on disk once its directory has been flushed. */
export class Disk {
  readonly #random: Random
  readonly #names = new Map<string, File | 'folder'>()
  readonly #onDisk = new Map<string, File | 'folder'>()
  readonly #flushes = new Map<number, { file: File; flush: Flush }>()

  constructor(random: Random) {
    this.#random = random
  }

  makeFolder(path: string): void {
    this.#names.set(path, 'folder')
  }

  #file(path: string): File {
    const there = this.#names.get(path)
    if (there instanceof File) return there
    const file = new File(path.endsWith('-wal'))
    this.#names.set(path, file)
    return file
  }

  create(path: string): void {
    if (!this.#names.has(path)) this.#file(path)
  }

  write(path: string, at: number, bytes: Buffer): void {
    this.#file(path).write(at, bytes)
  }

  append(path: string, bytes: Buffer, isThrough: boolean): void {
    const at = this.#file(path).size
    this.write(path, at, bytes)
    if (isThrough) this.writeThrough(path, at, bytes.length)
  }

  /** Flushes the last write, because the file was opened that way. */
  writeThrough(path: string, at: number, length: number): void {
    const file = this.#file(path)
    file.end(file.begin(0, at, at + length), true)
  }

  truncate(path: string, size: number): void {
    this.#file(path).truncate(size)
  }

  remove(path: string): void {
    this.#names.delete(path)
  }

  /** `by` is the thread that waits for the flush. */
  beginFlush(by: number, path: string): void {
    const file = this.#names.get(path)
    if (file instanceof File) this.#flushes.set(by, { file, flush: file.begin(by) })
  }

  endFlush(by: number, path: string, isDone: boolean): void {
    const begun = this.#flushes.get(by)
    this.#flushes.delete(by)
    if (begun) return begun.file.end(begun.flush, isDone)
    if (isDone) this.#flushFolder(path)
  }

  #flushFolder(path: string): void {
    const isIn = (name: string) => name.slice(0, name.lastIndexOf('/')) === path
    for (const name of this.#onDisk.keys()) if (isIn(name) && !this.#names.has(name)) this.#onDisk.delete(name)
    for (const [name, file] of this.#names) if (isIn(name)) this.#onDisk.set(name, file)
  }

  /** Cuts the power. Returns directories as null and files with their bytes, parents first. */
  cut(): Map<string, Buffer | null> {
    const r = this.#random
    const kept = r.pick([0, 0.1, 0.5, 0.9, 1])
    const unit = r.pick([PAGE, SECTOR])
    const found = new Map<string, Buffer | null>()
    for (const name of [...new Set([...this.#onDisk.keys(), ...this.#names.keys()])].sort()) {
      const [before, now] = [this.#onDisk.get(name), this.#names.get(name)]
      const file = before === now || r.next() < kept ? now : before
      const above = name.slice(0, name.lastIndexOf('/'))
      const isLost = this.#names.has(above) && !found.has(above)
      if (file && !isLost) found.set(name, file === 'folder' ? null : file.after(r, kept, unit))
    }
    return found
  }
}
