// The field types of schemas: how each one is read, written and skipped.
import type { Reader, Writer } from './bytes.ts'
import { MAX_TEXT_BYTES } from './limits.ts'

/** Differences between clients that change how a body is encoded. */
export interface Dialect {
  /** Version byte of the frame: 0 (clients up to 0.6), 1, or 2 (from 2.7). */
  readonly version: 0 | 1 | 2
  /** seata-go writes and expects a one-byte length before `msg` in the results 4, 6, 14 and 22. */
  readonly shortMsg: boolean
}

/** The encoding of everything that we store or send between our own processes. It must never change. */
export const OWN_DIALECT: Dialect = { version: 1, shortMsg: false }

export interface Field<T> {
  /** The value of a field that is not given, or that is absent because of `when`. */
  readonly initial: T
  read(r: Reader, d: Dialect): T
  write(w: Writer, value: T, d: Dialect): void
  /** Skips the field without creating a value. */
  skip(r: Reader): void
  /** The field is present only if this returns true for the fields before it. */
  readonly when?: (message: Readonly<Record<string, unknown>>, d: Dialect) => boolean
}

/** An invalid length: more input would not help. */
export class BadLength extends Error {
  static readonly instance = new BadLength('negative length')
}

/** The value does not fit into its field. Written anyway, it would be read as another value. */
export class DoesNotFit extends BadLength {}

/** @param fits the value as it would be read back */
function exact(value: number, fits: number): number {
  if (value !== fits) throw new DoesNotFit(`${value} does not fit its field`)
  return value
}

function length(n: number): number {
  if (n < 0) throw BadLength.instance
  return n
}

/**
 * Up to this length, a text needs no second check: invalid UTF-8 takes at most three times as many bytes when it is
 * written again.
 */
const SURELY_FITS = Math.floor(MAX_TEXT_BYTES / 3)

function number<T>(width: number, initial: T, read: (r: Reader) => T, write: (w: Writer, v: T) => void): Field<T> {
  return { initial, read, write, skip: (r) => void r.skip(width) }
}

/** A field that is present only under a condition. */
export function when<T>(condition: NonNullable<Field<T>['when']>, base: Field<T>, initial = base.initial): Field<T> {
  return { ...base, initial, when: condition }
}

export const u8 = number<number>(
  1,
  0,
  (r) => r.u8(),
  (w, v) => w.u8(exact(v, v & 0xff))
)
export const i8 = number<number>(
  1,
  0,
  (r) => r.i8(),
  (w, v) => w.u8(exact(v, (v << 24) >> 24))
)
export const u16 = number<number>(
  2,
  0,
  (r) => r.u16(),
  (w, v) => w.u16(exact(v, v & 0xffff))
)
export const i32 = number<number>(
  4,
  0,
  (r) => r.i32(),
  (w, v) => w.i32(exact(v, v | 0))
)
/** A count, an index or a time up to 2^53, in 7 bytes. Used in our own formats, not in Seata's. */
export const u53 = number<number>(
  7,
  0,
  (r) => r.u53(),
  (w, v) => w.u53(exact(v, Number.isSafeInteger(v) && v >= 0 ? v : Number.NaN))
)
export const i64 = number<bigint>(
  8,
  0n,
  (r) => r.i64(),
  (w, v) => w.i64(v)
)
/** One byte, 1 for true. */
export const bool8 = number<boolean>(
  1,
  false,
  (r) => r.u8() === 1,
  (w, v) => w.u8(v ? 1 : 0)
)
/** Two bytes, 1 for true: GlobalLockQuery's `lockable`. */
export const bool16 = number<boolean>(
  2,
  false,
  (r) => r.u16() === 1,
  (w, v) => w.u16(v ? 1 : 0)
)

/**
 * Shortens the text just written at `at` to at most `max` bytes, without splitting a character. Returns its new length.
 */
function truncate(w: Writer, at: number, n: number, max: number): number {
  if (n <= max) return n
  n = max
  while ((w.bytes[at + n]! & 0xc0) === 0x80) n--
  w.pos = at + n
  return n
}

function readText16(r: Reader): string {
  const n = length(r.i16())
  const text = r.text(n)
  if (n > SURELY_FITS && Buffer.byteLength(text) > MAX_TEXT_BYTES)
    throw new DoesNotFit('a long text is not valid UTF-8')
  return text
}

/**
 * Text with an i16 length. Null is written as empty text. More than 32,767 bytes are an error: a shortened name or id
 * would mean something else.
 */
export const text16: Field<string> = {
  initial: '',
  read: readText16,
  skip: (r) => void r.skip(length(r.i16())),
  write(w, v) {
    const at = w.room(2)
    const n = w.text(v)
    if (n > MAX_TEXT_BYTES) throw new DoesNotFit(`a text of ${n} bytes does not fit its field`)
    w.setU16(at, n)
  }
}

/** Like `text16`, for text that only people read: longer text is shortened at a character boundary. */
export const str16: Field<string> = {
  ...text16,
  write(w, v) {
    const at = w.room(2)
    w.setU16(at, truncate(w, at + 2, w.text(v), MAX_TEXT_BYTES))
  }
}

/** Text with an i32 length. */
export const str32: Field<string> = {
  initial: '',
  read: (r) => r.text(length(r.i32())),
  skip: (r) => void r.skip(length(r.i32())),
  write(w, v) {
    const at = w.room(4)
    w.setI32(at, w.text(v))
  }
}

/** `msg` of a result. Its length has one byte or two, depending on the dialect. */
export const msg: Field<string> = {
  ...str16,
  read: (r, d) => (d.shortMsg ? r.text(r.u8()) : str16.read(r, d)),
  write(w, v, d) {
    if (!d.shortMsg) return str16.write(w, v, d)
    const at = w.room(1)
    const n = truncate(w, at + 1, w.text(v), 255)
    w.bytes[at] = n
  }
}

/** Shared by all empty lists: most lists of a branch are empty, and they live as long as it does. */
const NOTHING: readonly never[] = []

/** A list of one field, after an i32 count. */
export function list<T>(item: Field<T>): Field<readonly T[]> {
  return {
    initial: NOTHING,
    read(r, d) {
      const length = r.i32()
      if (length === 0) return NOTHING
      return length === 1 ? [item.read(r, d)] : Array.from({ length }, () => item.read(r, d))
    },
    write(w, items, d) {
      w.i32(items.length)
      for (const one of items) item.write(w, one, d)
    },
    skip(r) {
      for (let n = r.i32(); n > 0; n--) item.skip(r)
    }
  }
}
