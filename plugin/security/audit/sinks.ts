// Where the lines of the audit log go.
import { constants, type Stats } from 'node:fs'
import { open } from 'node:fs/promises'
import type { Writable } from 'node:stream'
import { withoutBlocking } from '../../system/log-stream.ts'

export interface Sink {
  /**
   * Resolves with how many of the lines were written, from the first one on. Rejects if none was. Calls never overlap.
   */
  write(lines: readonly string[]): Promise<number>
}

/** Only the owner may read the file, because it says who did what. */
const MODE = 0o600
/** Without O_NONBLOCK, opening a pipe that nobody reads would never end. */
const FLAGS = constants.O_WRONLY | constants.O_APPEND | constants.O_CREAT | constants.O_NONBLOCK

const LINE_BREAK = 0x0a

/** The file is opened for each write, so it may be renamed or removed at any time. */
export class FileSink implements Sink {
  readonly #path: string
  /**
   * Whether the file ends in a line that a full disk has cut off. That line is written again as a whole. Undefined
   * until it is known how an earlier process left the file.
   */
  #isTorn: boolean | undefined

  constructor(path: string) {
    this.#path = path
  }

  async write(lines: readonly string[]): Promise<number> {
    const file = await open(this.#path, FLAGS, MODE)
    try {
      this.#isTorn ??= await endsWithinLine(this.#path, await file.stat())
      const ended = this.#isTorn ? ['\n', ...lines] : lines
      const bytes = Buffer.from(ended.join(''))
      const { bytesWritten } = await file.write(bytes)
      if (bytesWritten > 0) this.#isTorn = bytes[bytesWritten - 1] !== LINE_BREAK
      const breaks = bytes.toString('latin1', 0, bytesWritten).split('\n').length - 1
      const written = breaks - (ended.length - lines.length)
      if (written <= 0) throw new Error('there is no space left for a whole line')
      return written
    } finally {
      await file.close()
    }
  }
}

/**
 * Whether the file ends without a line break. False if that cannot be found out: a pipe has no end, and the file may be
 * writable but not readable.
 */
async function endsWithinLine(path: string, stats: Stats): Promise<boolean> {
  if (!stats.isFile() || stats.size === 0) return false
  try {
    const file = await open(path, constants.O_RDONLY | constants.O_NONBLOCK)
    const { bytesRead, buffer } = await file.read(Buffer.alloc(1), 0, 1, stats.size - 1).finally(() => file.close())
    return bytesRead === 1 && buffer[0] !== LINE_BREAK
  } catch {
    return false
  }
}

export class StreamSink implements Sink {
  readonly #stream: Writable

  constructor(stream: Writable) {
    this.#stream = withoutBlocking(stream)
    // Each write gets the error in its callback. Without a listener, this process would crash when the stream's reader
    // exits.
    stream.on('error', () => {})
  }

  write(lines: readonly string[]): Promise<number> {
    return new Promise((resolve, reject) => {
      this.#stream.write(lines.join(''), (error) => (error ? reject(error) : resolve(lines.length)))
    })
  }
}
