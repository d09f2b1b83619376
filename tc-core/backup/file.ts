// The backup file. It is written and read as a stream, so its size does not matter:
//   a first line, entries, an entry without a key whose value is the summary, and the SHA-256 of all that.
// An entry is: part (4 bytes), length of the key (1), length of the value (4), key, value.
// Entries belong to parts, because what was copied may be replaced during the backup. The summary lists the parts that
// no longer count.
import { createHash, randomBytes } from 'node:crypto'
import {
  closeSync,
  existsSync,
  fstatSync,
  fsyncSync,
  openSync,
  readSync,
  renameSync,
  rmSync,
  writeFileSync
} from 'node:fs'
import { dirname } from 'node:path'
import { SeataError } from '../base/errors.ts'
import { Keys } from '../replication/keys.ts'
import { flushDirectories, PRIVATE_FILE } from '../storage/common/directory.ts'
import { MAX_VALUE_BYTES } from '../storage/common/port.ts'

const KIND = 'fastify-seata backup '
const FIRST_LINE = Buffer.from(`${KIND}1\n`)
const HEAD_BYTES = 9
const HASH_BYTES = 32

export interface Summary {
  readonly cluster: string
  readonly storeId: string
  /** Everything that was acknowledged before this time is in the backup (Unix ms). */
  readonly at: number
  readonly fragments: number
  readonly stores: number
  /** The store from which the backup was taken is halted, so that no process can use it. */
  readonly isFinal?: true
}

export interface Entry {
  readonly part: number
  /** The key without the name of the cluster, which a restore may change. */
  readonly key: string
  readonly value: Buffer
}

/** The keys of a log as the file has them. */
export const keysInFile = (log: number | string) => new Keys('', log)

export const keyInStore = (key: string, cluster: string) => `{${cluster}${key.slice(1)}`

/** The number of the fragment, or the name of another log. */
export const logOf = (key: string) => key.slice(2, key.indexOf('}'))

/** The file gets its name only when it is complete and on disk. */
export class BackupWriter {
  /** The number of bytes written so far. */
  bytes = 0
  readonly #path: string
  readonly #partial: string
  #fd: number | null
  readonly #hash = createHash('sha256')
  readonly #dropped: number[] = []
  #parts = 0

  constructor(path: string) {
    this.#path = path
    this.#checkName()
    // The name is random, and not the process id, because in a container a killed backup may have had the same id.
    this.#partial = `${path}.${randomBytes(4).toString('hex')}.partial`
    try {
      this.#fd = openSync(this.#partial, 'wx', PRIVATE_FILE)
    } catch (error) {
      throw new SeataError('SEATA_BACKUP_FAILED', [`${path} cannot be written: ${(error as Error).message}`], error)
    }
    this.#write(FIRST_LINE)
  }

  #checkName(): void {
    if (existsSync(this.#path))
      throw new SeataError('SEATA_BACKUP_FAILED', [`${this.#path} exists, and is not overwritten`])
  }

  newPart(): number {
    return ++this.#parts
  }

  drop(part: number): void {
    this.#dropped.push(part)
  }

  /** @param part 0 for an entry that is never dropped */
  put(key: string, value: Buffer, part = 0): void {
    const head = Buffer.alloc(HEAD_BYTES)
    head.writeUInt32BE(part)
    head.writeUInt8(key.length, 4)
    head.writeUInt32BE(value.length, 5)
    this.#write(Buffer.concat([head, Buffer.from(key, 'latin1'), value]))
  }

  finish(summary: Summary): void {
    this.put('', Buffer.from(JSON.stringify({ ...summary, dropped: this.#dropped })))
    this.#write(this.#hash.copy().digest())
    fsyncSync(this.#fd!)
    this.#checkName()
    renameSync(this.#partial, this.#path)
    flushDirectories(dirname(this.#path))
  }

  /** Removes the file unless it was finished. */
  close(): void {
    if (this.#fd !== null) closeSync(this.#fd)
    this.#fd = null
    rmSync(this.#partial, { force: true })
  }

  #write(bytes: Buffer): void {
    writeFileSync(this.#fd!, bytes)
    this.#hash.update(bytes)
    this.bytes += bytes.length
  }
}

export interface Trailer {
  readonly summary: Summary
  readonly dropped: ReadonlySet<number>
  readonly checksum: string
}

/**
 * Passes each entry to `take`, with the number of bytes read so far. Entries are known to be intact only when this
 * resolves. Rejects with SEATA_BACKUP_DAMAGED.
 */
export async function readBackup(
  path: string,
  take: (entry: Entry, bytes: number) => void | Promise<void>
): Promise<Trailer> {
  const damaged = (why: string) => new SeataError('SEATA_BACKUP_DAMAGED', [path, why])
  const fd = openSync(path, 'r')
  const hash = createHash('sha256')
  let position = 0
  const readUpTo = (length: number) => {
    const bytes = Buffer.allocUnsafe(length)
    let done = 0
    for (let more = 1; more > 0 && done < length; done += more) more = readSync(fd, bytes, done, length - done, null)
    position += done
    hash.update(bytes.subarray(0, done))
    return bytes.subarray(0, done)
  }
  const read = (length: number) => {
    const bytes = readUpTo(length)
    if (bytes.length < length) throw damaged(`it ends too early, after ${position} bytes`)
    return bytes
  }
  try {
    if (fstatSync(fd).isDirectory()) throw damaged('it is a folder')
    const first = readUpTo(FIRST_LINE.length)
    if (!first.equals(FIRST_LINE)) {
      const isLater = first.length === FIRST_LINE.length && first.toString().startsWith(KIND)
      throw damaged(isLater ? 'a later version has written it, or it is damaged' : 'it does not begin like a backup')
    }
    for (;;) {
      const head = read(HEAD_BYTES)
      if (head.readUInt32BE(5) > MAX_VALUE_BYTES) throw damaged(`it is damaged before byte ${position}`)
      const key = read(head.readUInt8(4)).toString('latin1')
      const value = read(head.readUInt32BE(5))
      if (key !== '') {
        await take({ part: head.readUInt32BE(), key, value }, position)
        continue
      }
      const checksum = hash.copy().digest('hex')
      if (read(HASH_BYTES).toString('hex') !== checksum) throw damaged('its checksum does not match')
      if (readUpTo(1).length > 0) throw damaged('there are bytes behind its end')
      const { dropped, ...summary } = JSON.parse(value.toString()) as Summary & { dropped: number[] }
      return { summary, dropped: new Set(dropped), checksum }
    }
  } finally {
    closeSync(fd)
  }
}
