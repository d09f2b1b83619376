// Reads an SQL text once, into a record that answers all questions about it. It goes by keywords, and has no grammar.
import { RecentMap } from '../../../../tc-core/base/collections.ts'
import { type Effects, effectsOf } from './effects.ts'
import { type Row, rowIn } from './row.ts'
import { type Dialect, nameIn, type Scanned, scan, tokensOf } from './tokens.ts'

/**
 * An `unsupported` statement controls transactions in a way that would get past the wrapper. A `setting` applies to the
 * next transaction, so it needs no transaction of its own.
 */
export type Kind = 'begin' | 'commit' | 'rollback' | 'prepare' | 'setting' | 'unsupported' | 'other'

export interface SavepointUse {
  readonly verb: 'savepoint' | 'release' | 'rollback'
  readonly name: string
}

/** The first that matches counts. */
const KINDS: Readonly<Record<Dialect, readonly (readonly [Kind, RegExp])[]>> = {
  postgres: [
    ['begin', /^(begin|start transaction)\b/i],
    ['commit', /^(commit|end)( work| transaction)?( and no chain)?$/i],
    ['rollback', /^(rollback|abort)( work| transaction)?( and no chain)?$/i],
    ['other', /^rollback( work| transaction)? to\b/i],
    ['prepare', /^prepare transaction\b/i],
    ['unsupported', /^(commit|end|rollback|abort)\b/i]
  ],
  mysql: [
    ['begin', /^(begin( work)?$|start transaction\b)/i],
    ['commit', /^commit( work)?( and no chain)?( no release)?$/i],
    ['rollback', /^rollback( work)?( and no chain)?( no release)?$/i],
    ['other', /^rollback( work)? to\b/i],
    ['setting', /^set (session |local )?transaction\b/i],
    ['unsupported', /^(commit|rollback|xa|use)\b|^set\b.*\bautocommit\b/i]
  ]
}

/** Nearly all statements are like this, and need no closer look unless they have a semicolon. */
const ORDINARY = /^\s*(select|insert|update|delete|with)\b/i
const WRITING = /(^|[;()])\s*(insert|update|delete|replace|merge|truncate)(\s+[^\s(]|\?)/i
const LOCKING = /\bfor\s+((no\s+key\s+)?update|(key\s+)?share)\b|\block\s+in\s+share\s+mode\b/i
const IMPORT = /\bload (data|xml)\b.*\binfile\b|^copy\b(?! ?\().*\bfrom\b/i
/** Words before a parenthesis that are syntax, or built-in functions that write nothing. */
export const HARMLESS: ReadonlySet<string> = new Set(
  `select from join on using where and or not in exists any all some as by having when then else case over filter values
  union except intersect distinct lateral limit offset between like ilike row array index cast count sum min max avg
  coalesce nullif ifnull if greatest least lower upper length concat substring trim round abs extract now date date_trunc
  row_number rank unnest string_agg group_concat array_agg json_agg jsonb_agg json_arrayagg json_array json_object
  json_build_array json_build_object jsonb_build_object row_to_json to_json json_extract version database
  current_database current_schema last_insert_id found_rows row_count`.split(/\s+/)
)

/**
 * The parts are computed on demand, because most statements outside of global transactions are only asked for their
 * kinds.
 */
export class Sql {
  readonly text: string
  readonly dialect: Dialect
  #scanned: Scanned | undefined
  #statements: readonly string[] | undefined
  #kinds: readonly Kind[] | undefined
  #effects: Effects | undefined
  #mayWriteRows: boolean | undefined
  #savepoints: readonly SavepointUse[] | undefined

  constructor(text: string, dialect: Dialect) {
    this.text = text
    this.dialect = dialect
  }

  get #code(): Scanned {
    return (this.#scanned ??= scan(this.text, this.dialect))
  }

  /** The statements in the text, far enough to tell their kinds. */
  get statements(): readonly string[] {
    if (this.#statements) return this.#statements
    const ordinary = !this.text.includes(';') && ORDINARY.exec(this.text)
    const statements = ordinary ? [ordinary[1]!] : this.#code.bare.replace(/\s+/g, ' ').split(';')
    return (this.#statements = statements.map((one) => one.trim()).filter((one) => one !== ''))
  }

  /** One for each statement. */
  get kinds(): readonly Kind[] {
    const kindOf = (statement: string) => KINDS[this.dialect].find(([, pattern]) => pattern.test(statement))?.[0]
    return (this.#kinds ??= this.statements.map((statement) => kindOf(statement) ?? 'other'))
  }

  /** The effects as far as the text shows them, without those of triggers, views and routines. */
  get effects(): Effects {
    return (this.#effects ??= effectsOf(tokensOf(this.#code), this.dialect))
  }

  /** See `rowIn`. Long texts are not examined, which also limits the depth of their conditions. */
  rowOf(table: string, column: string, values: unknown): Row | undefined {
    const [tokens, second] = this.text.length > MAX_KEPT_LENGTH ? [] : tokensOf(this.#code)
    return tokens && !second ? rowIn(tokens, table, column, values) : undefined
  }

  get savepoints(): readonly SavepointUse[] {
    return (this.#savepoints ??= this.#findSavepoints())
  }

  #findSavepoints(): SavepointUse[] {
    if (!this.statements.some((one) => /^(savepoint|release|rollback)\b/i.test(one))) return []
    return tokensOf(this.#code).flatMap(([verb, ...rest]) =>
      verb === 'savepoint' || verb === 'release' || (verb === 'rollback' && rest.includes('to'))
        ? { verb, name: nameIn(rest.at(-1)) ?? '' }
        : []
    )
  }

  /** Whether a local transaction is open after this text. Undefined if it neither begins nor ends one. */
  get leavesOpen(): boolean | undefined {
    const last = this.kinds.findLast((kind) => kind !== 'other' && kind !== 'setting')
    return last && last !== 'unsupported' ? last === 'begin' : undefined
  }

  get isWriting(): boolean {
    return this.has(WRITING)
  }

  get isLockingRead(): boolean {
    return this.has(LOCKING)
  }

  /** Whether the text loads rows from a stream, a file or a program, which may deliver them only once. */
  get isImport(): boolean {
    return this.statements.some((statement) => IMPORT.test(statement))
  }

  get isDdl(): boolean {
    return /^(create|alter|drop|rename|truncate|grant|revoke)\b(?! temp)/i.test(this.statements[0] ?? '')
  }

  /**
   * Whether the text may write rows. In doubt it may, as with any unknown function. Only a view or an operator can hide
   * a write.
   */
  get mayWriteRows(): boolean {
    // The body of a trigger or routine of MySQL has semicolons, and no quotes around it.
    if (this.dialect === 'mysql' && this.isDdl) return false
    return (this.#mayWriteRows ??= this.#code.bare.split(';').some(mayWriteRows))
  }

  /** One query that, by its text, neither writes nor locks. */
  get isPlainRead(): boolean {
    const [first = '', second] = this.statements
    return /^(select|with)\b/i.test(first) && !second && !this.isLockingRead && !this.mayWriteRows
  }

  /** Whether the pattern matches outside of comments and quotes. */
  has(pattern: RegExp): boolean {
    return pattern.test(this.#code.bare)
  }
}

function mayWriteRows(statement: string): boolean {
  if (/^\s*(insert|update|delete|replace|merge|call|do|execute|begin\s+not)\b/i.test(statement)) return true
  if (/^\s*load\s.*\breplace\s+into\b/is.test(statement)) return true
  if (!/^[\s(]*(select|with|values)\b/i.test(statement)) return false
  const calls = statement.matchAll(/(?<![\p{L}\w$?.])([\p{L}\w$?.]+)\s*\(/gu)
  return WRITING.test(statement) || [...calls].some(([, name]) => !HARMLESS.has(name!.toLowerCase()))
}

const MAX_KEPT_LENGTH = 4_000
/** A cache, because a statement passes several layers as a text, and applications repeat their statements. */
const recent = new RecentMap<string, Sql>(250)
let lastLong: WeakRef<Sql> | undefined

export function readSql(text: string, dialect: Dialect): Sql {
  const isLong = text.length > MAX_KEPT_LENGTH
  const known = isLong ? lastLong?.deref() : recent.get(text)
  if (known?.text === text && known.dialect === dialect) return known
  const sql = new Sql(text, dialect)
  if (isLong) lastLong = new WeakRef(sql)
  else recent.set(text, sql)
  return sql
}
