// Reads a write-ahead log (WAL) as SQLite would after a crash, but changes nothing.
// See https://sqlite.org/fileformat.html#the_write_ahead_log.
import { closeSync, fstatSync, openSync, readSync } from 'node:fs'

const WAL = { headerBytes: 32, frameHeaderBytes: 24, littleEndian: 0x377f0682, bigEndian: 0x377f0683 }
/** Positions in the header of the database, which begins its first page. */
const AT = { schema: 40, applicationId: 68 }

/** What the first page of a database says about its state. */
export interface Header {
  /** See `stamp` in evidence.ts. */
  readonly stamp: number
  /** SQLite adds one for each change of the schema, each VACUUM and each restore. */
  readonly schema: number
}

export interface Frames {
  /** How many frames SQLite reads. */
  readonly count: number
  /** The versions of the first page in those frames, oldest first. */
  readonly headers: readonly Header[]
  /** The size of the database after the last commit in those frames (pages). Null if they have no commit. */
  readonly pages: number | null
  /** How many commits follow those frames. */
  readonly laterCommits: number
}

/** Null if the file is missing, is too short for a frame, or has a header that makes SQLite ignore it. */
export function readWal(path: string): Frames | null {
  let file: number | undefined
  try {
    file = openSync(path, 'r')
    return readFrames(file)
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return null
    throw error
  } finally {
    if (file !== undefined) closeSync(file)
  }
}

/** Reads frame by frame, because a long reader lets a WAL grow to any size. */
function readFrames(file: number): Frames | null {
  const header = Buffer.alloc(WAL.headerBytes)
  readSync(file, header)
  const magic = header.readUInt32BE(0)
  if (magic !== WAL.littleEndian && magic !== WAL.bigEndian) return null
  let [a, b] = [0, 0]
  const add = (bytes: Buffer, from: number, to: number) => {
    const words = new DataView(bytes.buffer, bytes.byteOffset)
    for (let at = from; at < to; at += 8) {
      a = (a + words.getInt32(at, magic === WAL.littleEndian) + b) | 0
      b = (b + words.getInt32(at + 4, magic === WAL.littleEndian) + a) | 0
    }
  }
  const isSumAt = (bytes: Buffer, at: number) => bytes.readInt32BE(at) === a && bytes.readInt32BE(at + 4) === b
  add(header, 0, 24)
  if (!isSumAt(header, 24)) return null
  const salt = header.subarray(16, 24)
  const frame = Buffer.alloc(WAL.frameHeaderBytes + header.readUInt32BE(8))
  if (fstatSync(file).size < header.length + frame.length) return null
  const found = { count: 0, headers: [] as Header[], pages: null as number | null, laterCommits: 0 }
  for (let i = 0; readSync(file, frame) === frame.length; i++) {
    // Frames with another salt are from before the last checkpoint.
    if (salt.compare(frame, 8, 16) !== 0) continue
    add(frame, 0, 8)
    add(frame, WAL.frameHeaderBytes, frame.length)
    const [page, pagesAfterCommit] = [frame.readUInt32BE(0), frame.readUInt32BE(4)]
    const isCommit = pagesAfterCommit > 0
    if (found.count === i && isSumAt(frame, 16)) {
      found.count++
      if (page === 1) found.headers.push(headerIn(frame.subarray(WAL.frameHeaderBytes)))
      if (isCommit) found.pages = pagesAfterCommit
    } else if (isCommit) found.laterCommits++
  }
  return found
}

function headerIn(page: Buffer): Header {
  return { stamp: page.readInt32BE(AT.applicationId), schema: page.readInt32BE(AT.schema) }
}
