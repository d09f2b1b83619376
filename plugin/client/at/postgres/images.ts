// Reads what the functions in objects.ts return: descriptions of tables, and rows in PostgreSQL's text for records.

import { SeataError } from '../../common/errors.ts'
import { ownUse } from '../../databases/plain-pool.ts'
import type { Change, Row } from '../common/changes.ts'
import type { Table } from '../common/engine.ts'
import { REFUSED } from './objects.ts'

export interface PgResult {
  readonly rows: (string | null)[][]
}

export interface PgClient {
  query(query: string | object): Promise<PgResult | PgResult[]>
}

export interface PgColumn {
  readonly name: string
  readonly type: string
  /** `s`: stored, `v`: virtual, or empty. */
  readonly generated: string
  /** `a`: GENERATED ALWAYS, `d`: BY DEFAULT, or empty. */
  readonly identity: string
  /** A unique index or an exclusion constraint depends on the column. */
  readonly isUnique: boolean | null
  /** A foreign key refers to the column. */
  readonly isReferenced: boolean | null
}

export interface PgTable extends Table {
  /** The oid. A partition has its own, and the name of its root. */
  readonly relation: string
  readonly columns: readonly PgColumn[]
  readonly isPartitioned: boolean
  /** Triggers or rules of the user that would fire in a rollback. */
  readonly hasTriggers: boolean | null
  readonly hasDeferrableKey: boolean | null
  /** Existing rows may violate one of its constraints, which is NOT VALID or reads the clock. */
  readonly hasUnprovenConstraint: boolean | null
  /** A table that it cascades to has statement triggers or rules, which also fire if no row matches. */
  readonly hasChildTriggers: boolean | null
  /** The user cannot read all rows of a table at the other end of a foreign key. */
  readonly hasHiddenRelative: boolean | null
}

export type Image = readonly [relation: string, statement: string, before: string | null, after: string | null]

/** With more than six decimal places, Java writes small numbers with an exponent. */
const JAVA_KEY_TYPE = /^(smallint|integer|bigint|numeric\(\d+,[0-6]\)|text|character varying(\(\d+\))?|uuid)$/
const NUMBER_TYPE = /^(smallint|integer|bigint|numeric(\(.*\))?|real|double precision)$/
/** The application may have replaced the driver's parsers. */
export const AS_TEXT = { getTypeParser: () => String }

/** Resolves with the rows of the last statement. */
export async function select(client: PgClient, text: string, values?: readonly string[]): Promise<PgResult['rows']> {
  const results = await ownUse(() => client.query({ text, values, rowMode: 'array', types: AS_TEXT }))
  return [results].flat().at(-1)!.rows
}

export async function selectJson<T>(client: PgClient, text: string, values?: readonly string[]): Promise<T> {
  return JSON.parse((await select(client, text, values))[0]![0] ?? 'null')
}

/**
 * For the sake of 0.3.0, the `hasTriggers` of `seata.describe` also counts adapted triggers, so `firesInUndo` replaces
 * it. The function that 0.3.0 installs has no `firesInUndo`.
 */
export function tableOf(described: Omit<PgTable, 'hasJavaKey'> & { firesInUndo?: boolean }): PgTable {
  const { key, columns } = described
  return {
    ...described,
    hasTriggers: described.firesInUndo ?? described.hasTriggers,
    columns: columns.map((column) => ({
      ...column,
      isNumber: NUMBER_TYPE.test(column.type),
      isGenerated: column.generated !== ''
    })),
    hasJavaKey: columns.every(({ name, type }) => !key.includes(name) || JAVA_KEY_TYPE.test(type))
  }
}

/** @param newestFirst the result of `seata.take_images` */
export function changesOf(newestFirst: readonly Image[], tables: readonly PgTable[]): Change[] {
  const readers = new Map(tables.map((table) => [table.relation, { table: table.name, read: rowReader(table) }]))
  const images = newestFirst.toReversed()
  let statement = 0
  return images.map(([relation, time, before, after], i) => {
    const { table, read } = readers.get(relation)!
    if (time !== images[i - 1]?.[1]) statement++
    return {
      table,
      relation,
      statement,
      before: before === null ? null : read(before),
      after: after === null ? null : read(after)
    }
  })
}

/** The columns are sorted, because partitions may have them in different orders. Triggers do not see virtual ones. */
export function rowReader({ columns }: PgTable): (record: string) => Row {
  const places = [...columns.entries()].filter(([, { generated }]) => generated !== 'v')
  places.sort(([, a], [, b]) => (a.name < b.name ? -1 : 1))
  return (record) => {
    const fields = fieldsOf(record)
    return Object.fromEntries(places.map(([place, { name }]) => [name, fields[place] as string | null]))
  }
}

/** Reads `(1,,"a ""b""")`. An empty field is null. In quotes, quotes and backslashes are doubled. */
function fieldsOf(record: string): (string | null)[] {
  const fields: (string | null)[] = []
  const last = record.length - 1
  for (let start = 1, end = 0; start <= last; start = end + 1) {
    if (record[start] === '"') {
      end = start
      do end = record.indexOf('"', end + 1) + 1
      while (record[end] === '"')
      fields.push(record.slice(start + 1, end - 1).replace(/(["\\])\1/g, '$1'))
    } else {
      end = record.indexOf(',', start)
      if (end < 0) end = last
      fields.push(end === start ? null : record.slice(start, end))
    }
  }
  return fields
}

export function codeOf(error: unknown): string {
  return String((error as NodeJS.ErrnoException | undefined)?.code)
}

/** Gives the refusals of our functions the code that the client has for them. */
export function explain(error: unknown): never {
  if (codeOf(error) !== REFUSED) throw error
  throw new SeataError('SEATA_CANNOT_UNDO', (error as Error).message, { cause: error })
}
