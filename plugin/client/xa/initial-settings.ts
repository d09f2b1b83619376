// Keeps one connection's settings from the statements of the request's other connections. Code that has changed its
// time zone or schema may await a statement on another connection, such as the insert of an audit row. On a plain pool,
// that statement would have the values with which connections start, so it gets those values here too.
import type { Dialect } from '../databases/database.ts'
import { codeOf } from '../databases/lock-waits.ts'
import type { Effects } from '../databases/sql/effects.ts'
import { words } from '../databases/sql/tokens.ts'
import type { Send } from '../wrapping/mode.ts'
import type { Link } from './engine.ts'

/** The settings that can be changed and put back at any time, without a side effect. */
const RESTORABLE = {
  postgres: words('timezone search_path role datestyle intervalstyle row_security'),
  mysql: words('time_zone sql_mode foreign_key_checks unique_checks group_concat_max_len lc_time_names')
}
const IN_FAILED_TRANSACTION = '25P02'

export class InitialSettings {
  readonly #link: Link
  readonly #dialect: Dialect
  readonly #lose: (error: unknown) => never
  /**
   * By setting: the value before the first change, as an SQL literal, and the connections that have changed it since.
   */
  readonly #changed = new Map<string, { readonly value: string; readonly users: WeakSet<object> }>()

  /** @param lose called when the session's settings are no longer known */
  constructor(link: Link, dialect: Dialect, lose: (error: unknown) => never) {
    this.#link = link
    this.#dialect = dialect
    this.#lose = lose
  }

  /** To be called before a statement is sent. */
  async note(user: object, { settings }: Effects): Promise<void> {
    for (const { name } of settings) {
      if (!RESTORABLE[this.#dialect].has(name)) continue
      const change = this.#changed.get(name) ?? { value: (await this.#read([name]))[0]!, users: new WeakSet() }
      change.users.add(user)
      this.#changed.set(name, change)
    }
  }

  /** Whether the initial value is known, and is the one that this connection expects. */
  appliesTo(user: object, name: string): boolean {
    return this.#changed.get(name)?.users.has(user) === false
  }

  /** Sends a statement with the initial values of these settings. */
  async during(names: readonly string[], send: Send): Promise<unknown> {
    const current = await this.#read(names)
    const initial = names.map((name) => this.#changed.get(name)!.value)
    await this.#write(names, initial).catch(this.#lose)
    try {
      return await send()
    } finally {
      // After a failure on PostgreSQL, the rollback to a savepoint puts them back.
      await this.#write(names, current).catch((error) => codeOf(error) === IN_FAILED_TRANSACTION || this.#lose(error))
    }
  }

  async #read(names: readonly string[]): Promise<string[]> {
    const isMysql = this.#dialect === 'mysql'
    const columns = names.map((name) => (isMysql ? `QUOTE(@@${name})` : `quote_literal(current_setting('${name}'))`))
    const [values] = await this.#link.send(`SELECT ${columns}`)
    // MySQL refuses a quoted value for a numeric setting, so remove the quotes.
    return values!.map((value) => (isMysql ? value!.replace(/^'(\d+)'$/, '$1') : value!))
  }

  #write(names: readonly string[], values: readonly string[]): Promise<unknown> {
    return this.#link.send(
      this.#dialect === 'mysql'
        ? `SET ${names.map((name, i) => `${name} = ${values[i]}`)}`
        : `SELECT ${names.map((name, i) => `set_config('${name}', ${values[i]}, true)`)}`
    )
  }
}
