// Lock keys as Java's client spells them, `table:key,key;table:key`, because locks meet only if their texts are equal.
import type { Row } from './changes.ts'
import { cannotUndo, type Table } from './engine.ts'

export type KeyedTable = Pick<Table, 'lockName' | 'key' | 'hasJavaKey'>

/** Commas and semicolons separate keys and tables. A coordinator also skips a key that is blank. */
const AMBIGUOUS_KEY = /[,;]|^\s*$/g
/** In an image of MySQL, a text that begins like this is stored in hexadecimal digits. */
const ENCODED = /^\\x/
const AMBIGUOUS_TABLE = /[,;:]|^[\d\s.+-]|\s$/g

/**
 * Throws SEATA_CANNOT_UNDO for a key that Java's client would lock under another text, if Java services share the
 * tables. Otherwise such a key is escaped. Two keys may then get the same text, which only makes a transaction wait.
 */
export function lockKeysOf(rowsOf: Iterable<readonly [KeyedTable, readonly Row[]]>, isShared: boolean): string {
  return Array.from(rowsOf, ([{ lockName, key, hasJavaKey }, rows]) => {
    if (isShared && !hasJavaKey)
      throw cannotUndo(
        lockName,
        'Java would spell its key differently: use integers, decimals of up to 6 places, texts or the uuid of PostgreSQL'
      )
    const spell = (text: string, ambiguous: RegExp) =>
      text.replace(ambiguous, (found) => {
        if (isShared) throw cannotUndo(lockName, `Java cannot lock ${JSON.stringify(text.slice(0, 100))}`)
        return escaped(found)
      })
    const columns = inJavaOrder(key)
    const partOf = (text: Row[string] | undefined) => (isShared ? spell(text ?? '', ENCODED) : text)
    const keyOf = (row: Row) => spell(columns.map((column) => partOf(row[column])).join('_'), AMBIGUOUS_KEY)
    const keys = new Set(rows.map(keyOf))
    return `${spell(lockName, AMBIGUOUS_TABLE)}:${[...keys].join(',')}`
  }).join(';')
}

/** Each row in the lock keys as `table:key`. It reads only keys that we have spelled. */
export function rowsIn(lockKeys: string): string[] {
  return lockKeys.split(';').flatMap((part) => {
    const start = part.indexOf(':') + 1
    return start === 0 ? [] : Array.from(part.slice(start).split(','), (key) => part.slice(0, start) + key)
  })
}

export function tableInLockKeys(lockName: string): string {
  return lockName.replace(AMBIGUOUS_TABLE, escaped)
}

function escaped(text: string): string {
  return `%${Buffer.from(text).toString('hex')}`
}

/**
 * Java's client joins the parts of a key in the order of a HashMap of the column names. Within a bucket, that is the
 * order of the primary key.
 */
function inJavaOrder(columns: readonly string[]): string[] {
  const buckets = columns.length > 24 ? 64 : columns.length > 12 ? 32 : 16
  function bucketOf(name: string): number {
    let hash = 0
    for (let i = 0; i < name.length; i++) hash = (Math.imul(hash, 31) + name.charCodeAt(i)) | 0
    return (hash ^ (hash >>> 16)) & (buckets - 1)
  }
  return columns.toSorted((a, b) => bucketOf(a) - bucketOf(b))
}
