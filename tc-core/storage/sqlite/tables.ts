// The tables of the SQLite engine. Log records have integer keys: a table with text keys needs an additional index, so
// an append would change two pages instead of one. All other values have text keys.
import { DatabaseSync } from 'node:sqlite'
import { Code, rollBack } from './failure.ts'

/** Version of the table layout, stored in the database. A database with a newer layout is refused. */
const LAYOUT = 2

/** How long a write waits for another process that locks the database (ms). */
export const BUSY_MS = 5_000

/** The key of a log record ends with this and the digits of its index. */
const RECORD = ':e:'
const DIGITS = 14
/** The row number of a record combines the number of its log and its index: 53 bits, the precision of a double. */
const INDEXES = 2 ** 40
const MAX_LOGS = 2 ** 13 - 1

/** Not a row number: the key is stored as text, or does not exist. */
const BY_NAME = -1

interface Value {
  readonly v: Uint8Array
}

/** For each connection that runs checkpoints. On macOS, a plain fsync leaves the data in the drive's cache. */
export const FULL_FLUSH = 'PRAGMA checkpoint_fullfsync = ON'

/** Opens or creates the database at `path`. */
export function openDatabase(path: string): DatabaseSync {
  const db = new DatabaseSync(path)
  db.exec(`PRAGMA busy_timeout = ${BUSY_MS}; ${FULL_FLUSH}`)
  // With NORMAL, SQLite flushes checkpoints but not commits; flush.ts flushes those. Checkpoints are started by
  // checkpoints.ts, so that they run beside the writes.
  db.exec('PRAGMA journal_mode = WAL; PRAGMA synchronous = NORMAL; PRAGMA wal_autocheckpoint = 0')
  if (layoutOf(db) !== LAYOUT) makeTables(db)
  // Check the table of logs, because a log whose name cannot be looked up would seem empty.
  const { integrity_check: found } = db.prepare('PRAGMA integrity_check(logs)').get()!
  if (found === 'ok') return db
  db.close()
  throw Object.assign(new Error(`database disk image is malformed (${found})`), { errcode: Code.Corrupt })
}

function layoutOf(db: DatabaseSync): number {
  return (db.prepare('PRAGMA user_version').get() as { user_version: number }).user_version
}

/** Throws if the database has a later layout. */
export function hasCurrentLayout(db: DatabaseSync): boolean {
  const layout = layoutOf(db)
  if (layout > LAYOUT)
    throw new Error(`it was created by a later version: its layout is ${layout}, and this version supports ${LAYOUT}`)
  return layout === LAYOUT
}

function makeTables(db: DatabaseSync): void {
  db.exec('BEGIN IMMEDIATE')
  try {
    // Another process may have created the tables in the meantime.
    if (!hasCurrentLayout(db)) {
      // With a rowid, values of up to a page are stored in the leaves of the table. WITHOUT ROWID would give each value
      // of a few KB its own page.
      db.exec(`
        CREATE TABLE logs (number INTEGER PRIMARY KEY, name TEXT NOT NULL UNIQUE);
        CREATE TABLE records (n INTEGER PRIMARY KEY, v BLOB NOT NULL);
        CREATE TABLE named (k TEXT PRIMARY KEY, v BLOB NOT NULL)`)
      moveFromFirstLayout(db)
      db.exec(`PRAGMA user_version = ${LAYOUT}`)
    }
    db.exec('COMMIT')
    // The migration was one commit, and the write-ahead log does not shrink by itself.
    db.exec('PRAGMA wal_checkpoint(TRUNCATE)')
  } catch (error) {
    // Closing rolls the transaction back.
    db.close()
    throw error
  }
}

/**
 * Moves the data out of `kv`, the only table of the first layout, and puts an unreadable view in its place. Otherwise
 * an old program would start with an empty store.
 */
function moveFromFirstLayout(db: DatabaseSync): void {
  const isThere = db.prepare("SELECT 1 FROM sqlite_schema WHERE type = 'table' AND name = 'kv'").get() !== undefined
  if (isThere) {
    const tables = new Tables(db)
    for (const { k, v } of db.prepare('SELECT k, v FROM kv ORDER BY k').iterate())
      tables.setIfAbsent(k as string, v as Uint8Array)
    db.exec('DROP TABLE kv')
  }
  db.exec("CREATE VIEW kv AS SELECT 'made by a later version' AS unreadable")
}

export class Tables {
  readonly #db: DatabaseSync
  readonly #statements
  /** SQLite's data version. It changes when another connection commits. */
  #version = 0
  /** Cached numbers of logs. */
  readonly #logs = new Map<string, number>()

  constructor(db: DatabaseSync) {
    this.#db = db
    this.#statements = {
      begin: db.prepare('BEGIN IMMEDIATE'),
      commit: db.prepare('COMMIT'),
      version: db.prepare('PRAGMA data_version'),
      record: statementsOf(db, 'records', 'n'),
      named: statementsOf(db, 'named', 'k'),
      log: db.prepare('SELECT number FROM logs WHERE name = ?'),
      newLog: db.prepare(`INSERT INTO logs (name) SELECT ? WHERE (SELECT count(*) FROM logs) < ${MAX_LOGS}
        ON CONFLICT DO NOTHING`)
    }
  }

  begin(): void {
    this.#statements.begin.run()
  }

  commit(): void {
    this.#statements.commit.run()
  }

  /**
   * Whether another process has committed since the last call. If so, values that were read may include its changes.
   */
  changedByOthers(): boolean {
    const before = this.#version
    this.#version = (this.#statements.version.get() as { data_version: number }).data_version
    return this.#version !== before
  }

  /** To be called after any failure. */
  rollback(): void {
    // Numbers assigned in the failed transaction are free again, and another process may assign them to other logs.
    this.#logs.clear()
    rollBack(this.#db)
  }

  /** Returns false if the key has a value. */
  setIfAbsent(key: string, value: Uint8Array): boolean {
    const n = this.#rowNumber(key, true)
    const { record, named } = this.#statements
    const { changes } = n === BY_NAME ? named.insert.run(key, value) : record.insert.run(n, value)
    return Number(changes) === 1
  }

  set(key: string, value: Uint8Array): void {
    const n = this.#rowNumber(key, true)
    const { record, named } = this.#statements
    if (n === BY_NAME) named.upsert.run(key, value)
    else record.upsert.run(n, value)
  }

  get(key: string): Uint8Array | null {
    const n = this.#rowNumber(key, false)
    const { record, named } = this.#statements
    const row = (n === BY_NAME ? named.select.get(key) : record.select.get(n)) as Value | undefined
    return row?.v ?? null
  }

  /** See `FirstKey` in the port. */
  firstKey(first: string, last: string): string | null {
    const n = this.#rowNumber(first, false)
    const { record, named } = this.#statements
    const row = n !== BY_NAME && record.first.get(n, n - indexIn(first) + Math.min(indexIn(last), INDEXES - 1))
    if (row) return first.slice(0, -DIGITS) + String((row.n as number) % INDEXES).padStart(DIGITS, '0')
    return (named.first.get(first, last)?.k as string | undefined) ?? null
  }

  /** Whether the key has a value that begins with these bytes. */
  hasPrefix(key: string, prefix: Uint8Array): boolean {
    const n = this.#rowNumber(key, false)
    const { record, named } = this.#statements
    const { match } = n === BY_NAME ? named : record
    return match.get(n === BY_NAME ? key : n, prefix.length, prefix) !== undefined
  }

  delete(key: string): void {
    const n = this.#rowNumber(key, false)
    const { record, named } = this.#statements
    if (n === BY_NAME) named.remove.run(key)
    else record.remove.run(n)
  }

  /**
   * The row number of a log record. BY_NAME for any other key, for an index that is too large, and for logs without a
   * number.
   */
  #rowNumber(key: string, assigns: boolean): number {
    const index = indexIn(key)
    if (index < 0 || index >= INDEXES) return BY_NAME
    const name = key.slice(0, -DIGITS)
    const log = this.#logs.get(name) ?? this.#findLog(name, assigns)
    return log === undefined ? BY_NAME : log * INDEXES + index
  }

  /**
   * The number of a log. A write assigns one if there are any left. A log without a number never gets one later,
   * because numbers are never freed.
   */
  #findLog(name: string, assigns: boolean): number | undefined {
    if (assigns) this.#statements.newLog.run(name)
    const row = this.#statements.log.get(name) as { number: number } | undefined
    if (row) this.#logs.set(name, row.number)
    return row?.number
  }
}

function statementsOf(db: DatabaseSync, table: string, key: string) {
  const insert = `INSERT INTO ${table} (${key}, v) VALUES (?, ?) ON CONFLICT`
  return {
    insert: db.prepare(`${insert} DO NOTHING`),
    upsert: db.prepare(`${insert} DO UPDATE SET v = excluded.v`),
    select: db.prepare(`SELECT v FROM ${table} WHERE ${key} = ?`),
    first: db.prepare(`SELECT ${key} FROM ${table} WHERE ${key} BETWEEN ? AND ? ORDER BY ${key} LIMIT 1`),
    match: db.prepare(`SELECT 1 FROM ${table} WHERE ${key} = ? AND substr(v, 1, ?) = ?`),
    remove: db.prepare(`DELETE FROM ${table} WHERE ${key} = ?`)
  }
}

/** The index at the end of a record's key; -1 if it is not the key of a record. */
function indexIn(key: string): number {
  const at = key.length - DIGITS
  if (at < RECORD.length || !key.startsWith(RECORD, at - RECORD.length)) return -1
  let index = 0
  for (let i = at; i < key.length; i++) {
    const digit = key.charCodeAt(i) - 48
    if (digit < 0 || digit > 9) return -1
    index = index * 10 + digit
  }
  return index
}
