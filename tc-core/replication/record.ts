// The binary format of a log record: header, payload (encoded effects), checksum.
import { crc32 } from 'node:zlib'
import { Reader, Writer } from '../base/bytes.ts'
import { SeataError } from '../base/errors.ts'

export const RecordKind = {
  /** The process that the record names takes the lead: its writer, or the target of a transfer. Never trimmed. */
  Lead: 1,
  /** Effects. */
  Data: 2,
  /** Fills an index after a claim, so that late appends of the previous leader find it taken. */
  Seal: 3,
  /** Effects, followed by a snapshot: it contains the state after this record. */
  Barrier: 4
} as const

export interface Record {
  readonly kind: number
  readonly index: number
  readonly term: number
  /** Random for every start of a process. Distinguishes processes with the same name. */
  readonly writer: bigint
  /** Name of the node that wrote the record, or of a transfer's target. */
  readonly node: string
  readonly payload: Buffer
}

const FORMAT = 1
/** The size of the smallest record, without its checksum. */
export const MIN_BYTES = 24
const scratch = new Writer(64 * 1024)

/** Identifies a record: no two records of any log have the same header. */
export type Header = Pick<Record, 'kind' | 'index' | 'term' | 'writer'>

function writeHeader({ kind, index, term, writer }: Header): Writer {
  const w = scratch
  w.pos = 0
  w.u8(FORMAT)
  w.u8(kind)
  w.u53(index)
  w.u53(term)
  w.i64(writer)
  return w
}

/** The bytes that the record begins with. */
export function encodeHeader(header: Header): Buffer {
  return Buffer.from(writeHeader(header).written)
}

export function encodeRecord(record: Record): Buffer {
  const w = writeHeader(record)
  w.shortText(record.node)
  w.raw(record.payload)
  w.i32(crc32(w.written))
  return Buffer.from(w.written)
}

/** The index in the bytes of a record, unchecked. */
export function indexOf(bytes: Buffer): number {
  return new Reader(bytes, 2).u53()
}

/** Throws SEATA_RECORD_CORRUPT unless the bytes are an intact record of this index. `key` is for the error message. */
export function decodeRecord(bytes: Buffer, index: number, key: string): Record {
  const corrupt = (why: string) => new SeataError('SEATA_RECORD_CORRUPT', [key, why])
  const end = bytes.length - 4
  if (end < MIN_BYTES) throw corrupt(`it has only ${bytes.length} bytes`)
  if (bytes.readUInt32BE(end) !== crc32(bytes.subarray(0, end))) throw corrupt('the checksum does not match')
  const r = new Reader(bytes, 0, end)
  const format = r.u8()
  if (format !== FORMAT) throw corrupt(`format ${format} is not known`)
  const kind = r.u8()
  const at = r.u53()
  if (at !== index) throw corrupt(`it contains record ${at}`)
  const term = r.u53()
  const writer = r.i64()
  const node = r.text(r.u8())
  return { kind, index, term, writer, node, payload: r.raw(r.left) }
}
