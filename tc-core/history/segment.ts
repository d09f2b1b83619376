// The value of a segment in the store: a format number, the length of the catalog, the catalog, and its transactions as
// JSON lines. Both parts are compressed with a checksum.
import type { Catalog, Kind, Row } from './catalog.ts'
import type { Packer } from './packer.ts'

const FORMAT = 1
const HEAD = 5
const MAX_CATALOG_BYTES = 4 * 1024 * 1024
const MAX_LINES_BYTES = 64 * 1024 * 1024

/** A placeholder for a deleted segment whose number has to stay taken. */
export const TAKEN = Buffer.of(0)

/** A segment was written by a later version, or is damaged. */
export class Unreadable extends Error {}

type Numbers = readonly number[]

/** The catalog as it is stored. Fields can be added. */
interface Stored {
  readonly upTo: number
  readonly rows: readonly Numbers[]
  readonly dead: Numbers
  readonly deleted: Numbers
  readonly swept: number
  /** The omissions, under the name that 0.11 gave them. */
  readonly gaps?: Catalog['omissions']
}

export async function encodeSegment(catalog: Catalog, lines: Buffer, packer: Packer): Promise<Buffer> {
  const { rows, omissions, ...rest } = catalog
  const stored: Stored = { ...rest, rows: rows.map(numbersOf), gaps: omissions }
  const packed = await packer.pack(Buffer.from(JSON.stringify(stored)))
  const head = Buffer.alloc(HEAD)
  head[0] = FORMAT
  head.writeUInt32BE(packed.length, 1)
  return Buffer.concat([head, packed, lines])
}

/** Null for a number without a segment. Rejects with {@link Unreadable}. */
export async function decodeCatalog(bytes: Buffer, packer: Packer): Promise<Catalog | null> {
  if (bytes.equals(TAKEN)) return null
  const end = endOfCatalog(bytes)
  try {
    const { gaps, rows, ...rest } = JSON.parse(
      (await packer.unpack(bytes.subarray(HEAD, end), MAX_CATALOG_BYTES)).toString()
    ) as Stored
    return { ...rest, rows: rows.map(rowOf), ...(gaps && { omissions: gaps }) }
  } catch (error) {
    throw new Unreadable(`the catalog of the history is damaged: ${(error as Error).message}`)
  }
}

/** The lines of a segment; null if it is gone or damaged. */
export async function linesIn(bytes: Buffer | null, packer: Packer): Promise<Buffer | null> {
  if (!bytes) return null
  try {
    return await packer.unpack(bytes.subarray(endOfCatalog(bytes)), MAX_LINES_BYTES)
  } catch {
    return null
  }
}

/** Like `linesIn`, in chunks. Calls `onLost` if the segment is gone or damaged. */
export async function* chunksIn(bytes: Buffer | null, packer: Packer, onLost: () => void): AsyncGenerator<Buffer> {
  if (!bytes) return onLost()
  try {
    const packed = bytes.subarray(endOfCatalog(bytes))
    yield* packer.unpackInChunks?.(packed) ?? [await packer.unpack(packed, MAX_LINES_BYTES)]
  } catch {
    onLost()
  }
}

function endOfCatalog(bytes: Buffer): number {
  if (bytes.length < HEAD || bytes[0] !== FORMAT)
    throw new Unreadable(`format ${bytes[0]} of the history is not known to this version`)
  const end = HEAD + bytes.readUInt32BE(1)
  if (end > bytes.length) throw new Unreadable('a segment of the history is damaged')
  return end
}

function numbersOf({
  n,
  kind,
  level,
  count,
  from,
  to,
  bytes,
  unpacked,
  isTight,
  notesOmissions,
  hasShortened
}: Row): Numbers {
  return [
    n,
    kind,
    level,
    count,
    from,
    to - from,
    bytes,
    unpacked,
    isTight ? 1 : 0,
    notesOmissions ? 1 : 0,
    hasShortened ? 1 : 0
  ]
}

function rowOf([n, kind, level, count, from, length, bytes, unpacked, tight, noted, shortened]: Numbers): Row {
  return {
    n: n!,
    kind: kind as Kind,
    level: level!,
    count: count!,
    from: from!,
    to: from! + length!,
    bytes: bytes!,
    unpacked: unpacked!,
    ...(tight === 1 && { isTight: true }),
    ...(noted === 1 && { notesOmissions: true }),
    ...(shortened === 1 && { hasShortened: true })
  }
}
