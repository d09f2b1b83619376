// Keeps the catalog current. Triggers name their columns, so each local commit has to know that no migration has
// outdated them.
import { answeredWithin, type Session } from '../../databases/database.ts'
import type { Pools } from '../../databases/databases.ts'
import { errnoOf, type Queryable, query, queryableOf, type Rows } from '../../databases/mysql-driver.ts'
import { notInstalled, type Reader } from '../common/engine.ts'
import { type Catalog, catalogOf } from './catalog.ts'
import { DESCRIBE, NEW_ID, REACHABLE, UNIQUE_INDEXES, VERSION } from './objects.ts'
import { deniedTables } from './privileges.ts'

export interface InstalledCatalog extends Catalog {
  readonly id: string
}

/**
 * Reading the catalog is slow, so these counters of the server tell when it is needed. After DDL, the server must load
 * the table's definition again before any statement can use it. Routines are not among those definitions.
 */
const COUNTERS = `SHOW GLOBAL STATUS WHERE Variable_name IN
  ('Opened_table_definitions', 'Com_alter_table', 'Com_create_table', 'Com_create_view', 'Com_create_procedure', 'Com_create_function')`

/** No database is selected, or a table or procedure does not exist. */
const MISSING = [1046, 1146, 1305]
const CATALOG_TIMEOUT_MS = 120_000

export class CatalogWatch {
  /** The result of the last `inspect`: why the user could not undo changes, by table. */
  denied: ReadonlyMap<string, string> = new Map()
  /**
   * A local transaction of MySQL would read old rows from its snapshot, or lock the gaps between them. So it reads
   * through the connection that `connect` has opened.
   */
  readonly reader: Reader = {
    query: (sql, values) => this.#connected((_, session) => session.query(sql, values)),
    hasMissedRemoval: async () => false
  }
  readonly #pools: Pools
  #isInUse = false
  #connecting: Promise<void> | undefined
  #catalog: InstalledCatalog | undefined
  #counters: string | undefined
  #isForced = false
  #running: Promise<unknown> = Promise.resolve()
  #next: Promise<InstalledCatalog> | undefined

  constructor(pools: Pools) {
    this.#pools = pools
  }

  /** The catalog as it was last read. It may be outdated, and exists only after `current` has resolved once. */
  get last(): InstalledCatalog {
    return this.#catalog!
  }

  /**
   * Makes sure that our connection is open, which takes no round trip if it is. Call it before a local transaction
   * begins, so that no rows are held while a full server or proxy keeps the login waiting.
   */
  connect(): Promise<void> | undefined {
    if (this.#isInUse) return undefined
    return (this.#connecting ??= this.#connected(async () => {}).finally(() => (this.#connecting = undefined)))
  }

  /** Also reads the privileges, whose changes no counter shows. */
  async inspect(): Promise<InstalledCatalog> {
    const catalog = await this.refresh()
    this.denied = await this.#connected((connection) => deniedTables(connection, catalog))
    return catalog
  }

  /** Reads the catalog, whatever the counters say. They miss DDL on a table that nobody has used since. */
  refresh(): Promise<InstalledCatalog> {
    this.#isForced = true
    return this.current()
  }

  /**
   * Resolves with a catalog that is at least as new as the last use of each table before this call. Callers that wait
   * at the same time share one query.
   */
  current(): Promise<InstalledCatalog> {
    if (!this.#next) {
      this.#next = this.#running.then(() => {
        this.#next = undefined
        if (this.#isForced) this.#counters = undefined
        this.#isForced = false
        return this.#connected((connection) => this.#look(connection))
      })
      this.#running = this.#next.catch(() => {})
    }
    return this.#next
  }

  /** The callers hold row locks, so this uses the connection that never waits for rows. */
  async #connected<T>(work: (connection: Queryable, session: Session) => Promise<T>): Promise<T> {
    const { reserve, app } = this.#pools
    // The application's hooks for its shutdown may write after the client has closed its own pools.
    const database = reserve.isClosed ? app.copy(1) : reserve
    try {
      return await database.withConnection((one) => {
        this.#isInUse = true
        return answeredWithin(CATALOG_TIMEOUT_MS, one, work(queryableOf(one), one)).finally(
          () => (this.#isInUse = false)
        )
      })
    } finally {
      if (database !== reserve) await database.close()
    }
  }

  async #look(connection: Queryable): Promise<InstalledCatalog> {
    const counters = String(await query(connection, COUNTERS))
    if (counters === this.#counters) return this.last
    const [installation, ...results] = await query<Rows[]>(connection, `CALL ${DESCRIBE}()`).catch((error) => {
      if (!MISSING.includes(errnoOf(error))) throw error
      throw notInstalled(`the database is not prepared for version ${VERSION} of automatic rollback`)
    })
    const catalog = catalogOf(results, await query(connection, UNIQUE_INDEXES), await query(connection, REACHABLE))
    const id = installation?.[0]?.[0] ?? (await this.#newId(connection))
    if (!id || !catalog.tables.has('`undo_log`'))
      throw notInstalled('the database is not prepared for automatic rollback')
    this.#counters = counters
    return (this.#catalog = { ...catalog, id })
  }

  async #newId(connection: Queryable): Promise<string | null | undefined> {
    const rows = await query(connection, NEW_ID).then(
      () => query(connection, 'SELECT id FROM seata_installation'),
      () => []
    )
    return rows[0]?.[0]
  }
}
