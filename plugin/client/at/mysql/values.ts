// How values of each column type get into an image and back. An image does not depend on the time zone or character set
// of any session.
import { isAscii, isUtf8 } from 'node:buffer'
import { quoted, textLiteral } from '../../databases/mysql-driver.ts'
import type { Row } from '../common/changes.ts'

export interface Column {
  readonly name: string
  /** Undefined for a type that is not supported. */
  readonly codec: Codec | undefined
  readonly isGenerated: boolean
  /** ON UPDATE CURRENT_TIMESTAMP. */
  readonly isUpdatedAutomatically: boolean
}

interface Codec {
  /** The SQL for the bytes of a value that is not null. */
  read(value: string): string
  /** The SQL for the value of an image, in a session whose time zone is UTC. */
  write(text: string): string
  /** The bytes are not UTF-8, even if they look like it. */
  readonly isBinary?: boolean
}

/** In an image, this begins the hexadecimal digits of bytes that are not text. */
const BYTES = '\\x'
/** No UTF-8 text begins with the byte FF, so that byte marks a value which its text does not describe exactly. */
const MARKED = `${BYTES}ff`

const literal = (text: string) => (text.startsWith(BYTES) ? `X'${hexOf(text)}'` : textLiteral(text))
const hexOf = (text: string) => Buffer.from(text.slice(BYTES.length), 'hex').toString('hex')
const number = (text: string) => (/^-?[\d.]+(e[+-]?\d+)?$/.test(text) ? text : textLiteral(text))

/** The addition removes the padding of ZEROFILL. */
const NUMBER: Codec = { read: (value) => `CONCAT(${value} + 0)`, write: number }
/** The text of a FLOAT is rounded, and MySQL cuts that of a DOUBLE after 22 characters, except in JSON. */
const FLOAT: Codec = {
  read: (value) => `REPLACE(REPLACE(JSON_ARRAY(${value} * 1e0), '[', ''), ']', '')`,
  write: (text) => number(text.includes('e') ? text : `${text}e0`)
}
const PRINTED: Codec = { read: (value) => `CONCAT(${value})`, write: literal }
const BINARY: Codec = { read: (value) => value, write: literal, isBinary: true }
/** Seconds since 1970, because a local time is ambiguous when daylight saving time ends. */
const TIMESTAMP: Codec = {
  read: (value) => `CONCAT(IFNULL(UNIX_TIMESTAMP(${value}), 0))`,
  write: (text) => (Number(text) === 0 ? "'0000-00-00'" : `FROM_UNIXTIME(${number(text)})`)
}
/** MySQL's binary JSON can hold decimals and dates, which its text turns into doubles and strings. */
const JSON_DOCUMENT: Codec = {
  read(value) {
    const parsed = `CAST(CONCAT(${value}) AS JSON)`
    const isExact = `${parsed} = ${value} AND CAST(${parsed} AS BINARY) = CAST(${value} AS BINARY)`
    return `CONCAT(IF(${isExact}, X'', X'ff'), CAST(${value} AS BINARY))`
  },
  write: literal
}

function textIn(charset: string): Codec {
  if (charset === 'binary') return BINARY
  if (charset === 'latin1') return { read: (value) => `CONVERT(${value} USING utf8mb4)`, write: literal }
  if (charset.startsWith('utf8')) return { read: (value) => value, write: literal }
  // Such a column may hold other bytes too, which a conversion would replace.
  if (charset === 'ascii')
    return {
      read: (value) => value,
      write: (text) => (isAscii(Buffer.from(text)) ? literal(text) : `X'${Buffer.from(text).toString('hex')}'`)
    }
  // The conversion of other character sets to Unicode cannot always be reversed.
  return { ...BINARY, write: (text) => (text.startsWith(BYTES) ? `_${charset} ${literal(text)}` : literal(text)) }
}

/**
 * Outside of strict mode, an invalid member is stored as number 0. It reads like an empty text, which may be a member
 * too.
 */
function enumIn(charset: string): Codec {
  const text = textIn(charset)
  return {
    ...text,
    read: (value) => `IF(${value} + 0 = 0, X'ff', CAST(${text.read(`CONCAT(${value})`)} AS BINARY))`,
    write: (value) => (value === MARKED ? '0' : text.write(value))
  }
}

const CODECS: readonly (readonly [RegExp, Codec | ((charset: string) => Codec)])[] = [
  [/^((tiny|small|medium|big)?int|decimal|year|bit)$/, NUMBER],
  [/^(float|double)$/, FLOAT],
  [/^(date|time|datetime|uuid|inet[46])$/, PRINTED],
  [/^timestamp$/, TIMESTAMP],
  [/^((var)?char|(tiny|medium|long)?text|set)$/, textIn],
  [/^enum$/, enumIn],
  [/^json$/, JSON_DOCUMENT],
  [/^((var)?binary|(tiny|medium|long)?blob|vector|geom\w+|(multi)?(point|linestring|polygon))$/, BINARY]
]

export function codecOf(type: string, charset: string | null): Codec | undefined {
  const codec = CODECS.find(([types]) => types.test(type))?.[1]
  return typeof codec === 'function' ? codec(charset ?? 'binary') : codec
}

/**
 * The SQL for the image of a row: its values in hexadecimal digits, with commas between them and a dash for null. It is
 * null if it would exceed max_allowed_packet.
 */
export function imageSql(columns: readonly Column[], row: string): string {
  const values = columns.map(({ name, codec }) => {
    const value = `${row}.${quoted(name)}`
    return `IF(${value} IS NULL, '-', HEX(${codec!.read(value)}))`
  })
  return `CONCAT(${values.join(", ',', ")})`
}

export function rowOf(columns: readonly Column[], image: string): Row {
  const fields = image.split(',')
  return Object.fromEntries(columns.map(({ name, codec }, i) => [name, textOf(fields[i]!, codec!)]))
}

function textOf(hex: string, { isBinary }: Codec): string | null {
  if (hex === '-') return null
  const bytes = Buffer.from(hex, 'hex')
  const text = isBinary || !isUtf8(bytes) ? BYTES : bytes.toString()
  return text.startsWith(BYTES) ? BYTES + hex.toLowerCase() : text
}

export function literalOf({ name, codec }: Column, row: Row): string {
  const text = row[name] ?? null
  return text === null ? 'NULL' : codec!.write(text)
}

export function isRestorable({ name, codec }: Column, row: Row): boolean {
  return codec !== JSON_DOCUMENT || !row[name]?.startsWith(MARKED)
}
