// The schema of a database at one moment, and which of its tables can be undone.

import { quoted, type Rows } from '../../databases/mysql-driver.ts'
import { OWN_TABLES } from '../../databases/own-tables.ts'
import { ADAPT_TRIGGERS, type Constraints, NO_KEY, type Table } from '../common/engine.ts'
import { type Names, namesIn, noNames, type Quoting } from './names.ts'
import {
  asText,
  OWN_TRIGGER,
  signatureOf,
  triggerNamesOf,
  UNDOING,
  WHILE_CAPTURING,
  WHILE_CASCADING
} from './objects.ts'
import { type Column, codecOf } from './values.ts'

export interface MysqlTable extends Table {
  /** Sorted by name, and without virtual ones. */
  readonly columns: readonly Column[]
  readonly signature: string
  /** The name of the key's index. */
  readonly index: string
  readonly uniques: Constraints['uniques']
  /** Our triggers that carry out its cascades, also outdated ones. */
  readonly cascadeTriggers: readonly string[]
  readonly hasUserTriggers: boolean
  /** Our triggers that record its changes, also outdated ones. */
  readonly triggers: readonly string[]
  /** The `problem`, if it is one that new triggers would not solve. */
  readonly defect: string | null
}

export interface ForeignKey {
  readonly name: string
  readonly child: KeySide
  readonly parent: KeySide
  /** The action, if it changes rows of the child. */
  readonly onUpdate: string | undefined
  readonly onDelete: string | undefined
}

export interface KeySide {
  /** As it is written in SQL. It has a qualifier only in another database. */
  readonly table: string
  readonly columns: readonly string[]
}

/** A routine, a view, or the triggers that the application has on a table. */
export interface Program {
  readonly kind: 'routine' | 'view' | 'trigger'
  readonly schema: string
  readonly name: string
  /** Null if its text is hidden. */
  names(): Names | null
}

export interface Catalog {
  readonly database: string
  readonly isMariaDb: boolean
  readonly maxPacket: number
  /** The tables, by their names in SQL. */
  readonly tables: ReadonlyMap<string, MysqlTable>
  /** The tables, by the signatures of their triggers. */
  readonly signed: ReadonlyMap<string, MysqlTable>
  readonly foreignKeys: readonly ForeignKey[]
  /** The same, by their parent tables. */
  readonly keysTo: ReadonlyMap<string, readonly ForeignKey[]>
  /** The names of the triggers of 0.3.0 on MySQL, which can mistake a plain write for a recorded one: see `asText`. */
  readonly unsafeTriggers: ReadonlySet<string>
  /** The `pathOf` of each table and view in all databases. */
  readonly paths: ReadonlySet<string>
  /** The tables of all databases that must not be written, by `pathOf`. */
  readonly refused: ReadonlyMap<string, Pick<Table, 'name' | 'problem'>>
  /** By `pathOf`. */
  readonly programs: ReadonlyMap<string, readonly Program[]>
}

type Texts = string[][]

/**
 * Connector/J reads TINYINT(1) as a boolean, and Java cannot update a row by MariaDB's UUID. With more than six decimal
 * places, Java writes small numbers with an exponent.
 */
const JAVA_KEY_TYPE = /^(?!tinyint\(1\))(((tiny|small|medium|big)?int|(var)?char)\b|decimal\(\d+,[0-6]\))/
export const NO_TRIGGERS =
  'it has no triggers for automatic rollback: run migrate --mode at, or apply the SQL from at-sql'

export function pathOf(schema: string, name: string): string {
  return `${schema}.${name}`.toLowerCase()
}

/**
 * @param results the results of CATALOG_QUERIES
 * @param indexes the result of UNIQUE_INDEXES
 * @param reachable the result of REACHABLE
 */
export function catalogOf(results: readonly Rows[], indexes: Rows, reachable: Rows = []): Catalog {
  const [server, own, listed, columns, keys, rules, triggers, routines, views] = results as Texts[]
  const [database, version, maxPacket] = server![0] as [string, string, string]
  const all = [...listed!, ...(reachable as Texts).filter(([, , kind]) => kind !== 'routine')]
  const byTable = (rows: Texts, place = 0) => Map.groupBy(rows, (row) => row[place]!)
  const primary = keys!.filter(([schema, , name]) => schema === database && name === 'PRIMARY')
  const [columnsOf, keyOf, triggersOf] = [byTable(columns!), byTable(primary, 1), byTable(triggers!)]
  const indexesOf = byTable(indexes as Texts)
  const foreignKeys = foreignKeysOf(database, keys!, rules!)
  const sides = foreignKeys.flatMap(({ child, parent }) => [child, parent])
  const sidesOf = Map.groupBy(sides, ({ table }) => table)
  const tables = own!
    .filter(([, type]) => type !== 'VIEW' && type !== 'SEQUENCE')
    .map((row) =>
      tableOf(row, {
        columnRows: columnsOf.get(row[0]!) ?? [],
        keyRows: keyOf.get(row[0]!) ?? [],
        indexRows: indexesOf.get(row[0]!) ?? [],
        triggerRows: triggersOf.get(row[0]!) ?? [],
        linked: (sidesOf.get(quoted(row[0]!)) ?? []).flatMap(({ columns }) => columns)
      })
    )

  const elsewhere = all
    .filter(([schema]) => schema !== database)
    .map(([schema, name]) => {
      const table = { name: `${quoted(schema!)}.${quoted(name!)}`, problem: 'it is not in the database of the pool' }
      return [pathOf(schema!, name!), table] as const
    })
  const unfit = tables.filter(({ problem }) => problem).map((one) => [pathOf(database, one.lockName), one] as const)
  const isMariaDb = version.includes('MariaDB')
  // information_schema shows the bodies of routines and triggers without their backslash escapes. MySQL even shows
  // 'it''s' as 'it's'.
  const inBodies: Quoting[] = isMariaDb ? ['standard'] : ['standard', 'unknown']
  const programs = [
    ...routines!.map(([schema, name, text]) => programOf('routine', schema!, name!, text, inBodies)),
    ...views!.map(([schema, name, text]) => programOf('view', schema!, name!, text, ['backslash'])),
    ...triggers!.flatMap(([table, name, text]) =>
      OWN_TRIGGER.test(name!) ? [] : programOf('trigger', database, table!, text, inBodies)
    )
  ]
  const described = new Set(programs.map(({ kind, schema, name }) => `${kind} ${pathOf(schema, name)}`))
  for (const [schema, name, kind] of reachable as [string, string, 'table' | Program['kind']][])
    if (kind !== 'table' && !described.has(`${kind} ${pathOf(schema, name)}`))
      programs.push(programOf(kind, schema, name, undefined, []))
  return {
    database,
    isMariaDb,
    maxPacket: Number(maxPacket),
    tables: new Map(tables.map((table) => [table.name, table])),
    signed: new Map(tables.flatMap((table) => table.triggers.map((name) => [OWN_TRIGGER.exec(name)![1]!, table]))),
    foreignKeys,
    keysTo: Map.groupBy(foreignKeys, ({ parent }) => parent.table),
    unsafeTriggers: new Set(isMariaDb ? [] : unsafeAmong(triggers!)),
    paths: new Set(all.map(([schema, name]) => pathOf(schema!, name!))),
    refused: new Map<string, Pick<Table, 'name' | 'problem'>>([...elsewhere, ...unfit]),
    programs: Map.groupBy(programs, ({ schema, name }) => pathOf(schema, name))
  }
}

function unsafeAmong(triggers: Texts): string[] {
  return triggers.flatMap(([, name, text]) =>
    OWN_TRIGGER.test(name!) && !text?.includes(WHILE_CAPTURING) ? name! : []
  )
}

interface TableParts {
  readonly columnRows: Texts
  readonly keyRows: Texts
  readonly indexRows: Texts
  readonly triggerRows: Texts
  /** The columns that are on either side of a foreign key. */
  readonly linked: readonly string[]
}

function tableOf(
  [name, type, engine]: string[],
  { columnRows, keyRows, indexRows, triggerRows, linked }: TableParts
): MysqlTable {
  const stored = columnRows.filter(([, , , , , extra]) => !/VIRTUAL/i.test(extra!))
  stored.sort(([, a], [, b]) => (a! < b! ? -1 : 1))
  const columns = stored.map(([, name, type, , charset, extra]) => ({
    name: name!,
    codec: codecOf(type!, charset!),
    isNumber: /^((tiny|small|medium|big)?int|decimal|float|double)$/.test(type!),
    isGenerated: /STORED/i.test(extra!),
    isUpdatedAutomatically: /on update/i.test(extra!)
  }))
  const indexes = Array.from(
    Map.groupBy(indexRows, ([, index]) => index!),
    ([index, rows]) => {
      const found = rows.map(([, , column]) => stored.find(([, name]) => name === column))
      const isKey = found.every((column, i) => column && rows[i]![3] === '0')
      return {
        index,
        isKey,
        columns: rows.map(([, , column]) => column!),
        isLoose: found.some((column) => column?.[4])
      }
    }
  )
  const substitute = keyRows.length === 0 ? indexes.find(({ isKey }) => isKey) : undefined
  const { index = 'PRIMARY', columns: key = keyRows.map(([, , , column]) => column!) } = substitute ?? {}
  const signature = signatureOf({ name: quoted(name!), columns, key, index })
  const {
    recording = [],
    cascading = [],
    ofUser = []
  } = Object.groupBy(triggerRows, ([, name, text]) =>
    !OWN_TRIGGER.test(name!) ? 'ofUser' : text?.includes(WHILE_CASCADING) ? 'cascading' : 'recording'
  )
  const triggers = recording.map(([, name]) => name!)

  function defectOf(): string | null {
    const unknown = stored.find((_, i) => !columns[i]!.codec)
    const firing = ofUser.find(([, , text]) => !text?.includes(UNDOING))
    const virtual = linked.find((one) => !columns.some(({ name }) => name.toLowerCase() === one.toLowerCase()))
    if (engine !== 'InnoDB') return `its engine is ${engine}, and not InnoDB`
    if (OWN_TABLES.includes(name!)) return 'it belongs to Seata'
    if (type !== 'BASE TABLE') return 'it is system-versioned, so its history would stay'
    if (key.length === 0) return NO_KEY
    if (unknown) return `its column ${unknown[1]} has the unsupported type ${unknown[2]}`
    if (virtual) return `a foreign key uses its virtual column ${virtual}`
    return firing
      ? `its trigger ${firing[1]} would fire again: ${ADAPT_TRIGGERS}, or put its body inside IF ${asText(UNDOING)} IS NULL`
      : null
  }

  const defect = defectOf()
  const isCurrent = triggerNamesOf({ signature, index }).every((name) => triggers.includes(name))
  const outdated =
    triggers.length > 0
      ? 'its triggers are outdated: run migrate --mode at, or apply the SQL from at-sql again'
      : NO_TRIGGERS
  return {
    name: quoted(name!),
    lockName: name!,
    columns,
    key,
    hasJavaKey: stored.every(
      ([, name, , type], i) => !key.includes(name!) || (JAVA_KEY_TYPE.test(type!) && !columns[i]!.codec?.isBinary)
    ),
    signature,
    index,
    // The lock of a row already covers its key, unless different texts can count as the same key.
    uniques: indexes
      .filter((one) => one.index !== index || one.isLoose)
      .map(({ columns, isLoose }) => ({ table: name!, columns, isLoose, condition: [] })),
    cascadeTriggers: cascading.map(([, name]) => name!),
    hasUserTriggers: ofUser.length > 0,
    triggers,
    defect,
    problem: defect ?? (isCurrent ? null : outdated)
  }
}

function foreignKeysOf(database: string, keys: Texts, rules: Texts): ForeignKey[] {
  const idOf = (row: string[]) => JSON.stringify(row.slice(0, 3))
  const referring = keys.filter(([, , , , , parent]) => parent !== null)
  const columnsOf = Map.groupBy(referring, idOf)
  const action = (rule = '') => (/CASCADE|SET/.test(rule) ? rule : undefined)
  return rules.flatMap((rule) => {
    const rows = columnsOf.get(idOf(rule))
    if (!rows) return []
    const side = (schema: number, table: number, column: number) => ({
      table: (rows[0]![schema] === database ? '' : `${quoted(rows[0]![schema]!)}.`) + quoted(rows[0]![table]!),
      columns: rows.map((row) => row[column]!)
    })
    const [, , name, onUpdate, onDelete] = rule
    const actions = { onUpdate: action(onUpdate), onDelete: action(onDelete) }
    return { name: name!, child: side(0, 1, 3), parent: side(4, 5, 6), ...actions }
  })
}

/** Most programs are never used in a global transaction, so their texts are read on demand. */
function programOf(
  kind: Program['kind'],
  schema: string,
  name: string,
  text: string | undefined,
  quotings: readonly Quoting[]
): Program {
  let names: Names | undefined
  const read = (text: string) => quotings.reduce((found, quoting) => namesIn(text, quoting, found), noNames())
  return { kind, schema, name, names: () => (text ? (names ??= read(text)) : null) }
}

/** Column names are not case-sensitive, and a foreign key may spell them in its own way. */
export function columnsNamed({ columns }: MysqlTable, names: readonly string[]): Column[] {
  return names.map((wanted) => columns.find(({ name }) => name.toLowerCase() === wanted.toLowerCase())!)
}

export function constraintsOf({ tables, foreignKeys }: Catalog): Constraints {
  const isUndone = (side: KeySide) => tables.get(side.table)?.defect === null
  const columnsOf = (side: KeySide) => {
    const table = tables.get(side.table)!
    return { table: table.lockName, columns: columnsNamed(table, side.columns).map(({ name }) => name), isLoose: true }
  }
  return {
    uniques: [...tables.values()].flatMap(({ uniques }) => uniques),
    foreignKeys: foreignKeys
      .filter(({ child, parent }) => isUndone(child) && isUndone(parent))
      .map(({ child, parent }) => ({ child: columnsOf(child), parent: columnsOf(parent) }))
  }
}
