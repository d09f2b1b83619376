// The connections of a request share one session of the database. None may be misled by the state of another.
import type { Effects } from '../databases/sql/effects.ts'
import { isCustom, type Setting } from '../databases/sql/settings.ts'
import type { Sql } from '../databases/sql/sql.ts'

/** A connection of the application. */
class User {
  /** Another connection has sent a statement since this one's last INSERT. */
  isDisturbed = false
  hasLostDiagnostics = false
  /** How many statements the session had run when this connection last used it. */
  statementsSeen: number
  /** The tables into which another connection has inserted after this one. */
  readonly overtaken = new Set<string>()
  /** The values of its settings. */
  readonly settings = new Map<string, string | undefined>()
  /** The settings that it has reset. Another connection of the pool may still have an earlier request's values. */
  readonly resets = new Set<string>()

  constructor(statementsSeen: number) {
    this.statementsSeen = statementsSeen
  }
}

const LAST_RESULT =
  /\b((last_insert_id|row_count|found_rows|lastval)\s*\(\s*\)|currval\s*\()|@@(\w+\.)?(identity|last_insert_id)\b/i
const DIAGNOSTICS =
  /\b(row_count|found_rows)\s*\(|^\s*(show|get)\b.*\b(warnings|errors|diagnostics)\b|@@(\w+\.)?(warning|error)_count\b/i
/** Settings that change no result. */
const HARMLESS = /^(\w+_timeout|application_name|client_min_messages|work_mem|enable_\w+|jit|synchronous_commit)$/
const FOR_WRITES = /^(foreign_key|unique)_checks$/
const SHARED = 'the connections of a request share a session, and'

/** Whether the setting may change what the statement does. */
export function isAffected(effects: Effects, setting: string): boolean {
  if (effects.onlySets || HARMLESS.test(setting)) return false
  return !isCustom(setting) || effects.readsSettings || effects.isUnknown
}

export class SessionState {
  /** The application has changed a setting of the session, or may have. */
  hasSettings = false
  /** The application has used the connection before the transaction, so its settings are not known. */
  isInherited = false
  /** The settings that are not reset yet. They stay in the session when their connection is released. */
  readonly #changed = new Set<string>()
  readonly #users = new Map<object, User>()
  /** The users that have settings. A request may have thousands of users, and few of them do. */
  readonly #setters = new Map<object, User>()
  /** By table: the user that has inserted last. */
  readonly #inserters = new Map<string, User>()
  #statements = 0
  #reservedFor: object | undefined

  /**
   * Gives one connection the session to itself. After the branch, a local transaction is a real one, and no other
   * connection's statements may get into it.
   */
  reserveFor(user: object | undefined): void {
    this.#reservedFor = user
  }

  /**
   * Whether the statement must wait until another connection has reset its settings, or is released.
   * @param hasPaused the other connection has paused, and may be awaiting this statement. The two can then share a
   * value, although neither may change it
   * @param hidden the settings that can be kept from the statement
   */
  mustWait(sender: object, effects: Effects, hasPaused: boolean, hidden: readonly string[] = []): boolean {
    if (this.#reservedFor) return this.#reservedFor !== sender
    const own = this.#users.get(sender)?.settings
    return this.#settingsBeside(sender).some(([name, value]) => {
      if (own?.has(name) || hidden.includes(name)) return false
      const made = effects.settings.filter((one) => overwrites(one, name, undefined))
      return made.length === 0
        ? isAffected(effects, name)
        : !hasPaused || made.some((one) => overwrites(one, name, value))
    })
  }

  /**
   * Whether a read might give another result in another session.
   * @param hidden the settings that it runs without anyway
   */
  isNeededBy(sender: object, read: Effects, hidden: readonly string[]): boolean {
    const matters = (name: string) => !hidden.includes(name) && !FOR_WRITES.test(name) && isAffected(read, name)
    return this.isInherited || [...this.#changed, ...(this.#users.get(sender)?.resets ?? [])].some(matters)
  }

  /**
   * To be called just before the statement is sent. Returns the reason if it must be refused, and otherwise notes its
   * effects.
   */
  admit(sender: object, sql: Sql, effects: Effects): string | undefined {
    const user = this.#userOf(sender)
    user.isDisturbed ||= user.statementsSeen < this.#statements
    if ((user.isDisturbed || user.overtaken.size > 0) && sql.has(LAST_RESULT))
      return `${SHARED} another has used it meanwhile: take the id or count from the result of the statement`
    if (user.hasLostDiagnostics && sql.has(DIAGNOSTICS))
      return `${SHARED} it no longer tells of this one's last statement: take the count from the result of the statement`
    user.hasLostDiagnostics = false
    const settings = effects.settings.filter(({ isLocal }) => !isLocal)
    for (const [name, value] of this.#settingsBeside(sender))
      if (settings.some((one) => overwrites(one, name, value)))
        return `${SHARED} another has set ${name}: release that one first`
    this.hasSettings ||= settings.length > 0 || effects.isUnknown
    for (const { name, value } of settings) {
      if (name === 'all') user.settings.clear()
      else if (value === '') user.settings.delete(name)
      else user.settings.set(name, value)
      if (value === '') user.resets.add(name)
      this.#noteChange(name, value)
    }
    if (user.settings.size > 0) this.#setters.set(sender, user)
    else this.#setters.delete(sender)
    user.statementsSeen = ++this.#statements
    this.#noteInserts(user, sql)
  }

  #userOf(sender: object): User {
    return this.#users.getOrInsertComputed(sender, () => new User(this.#statements))
  }

  #noteChange(name: string, value: string | undefined): void {
    if (value !== '') return void this.#changed.add(name)
    // RESET ALL leaves the role as it is.
    const reset =
      name === 'all' ? [...this.#changed].filter((one) => !/^(role|session_authorization)$/.test(one)) : [name]
    for (const one of reset) this.#changed.delete(one)
  }

  #noteInserts(user: User, sql: Sql): void {
    if (sql.has(/^\s*insert\b|\blast_insert_id\s*\(\s*[^\s)]/i)) user.isDisturbed = false
    for (const table of sql.effects.inserts) {
      this.#inserters.get(table)?.overtaken.add(table)
      this.#inserters.set(table, user)
      user.overtaken.delete(table)
    }
  }

  /** The last statement of this connection is not the last one of the session. */
  loseDiagnostics(sender: object): void {
    this.#userOf(sender).hasLostDiagnostics = true
  }

  /** The names of the settings that other connections have made. */
  namesBeside(sender: object): string[] {
    return this.#settingsBeside(sender).map(([name]) => name)
  }

  #settingsBeside(sender: object): [string, string | undefined][] {
    if (this.#setters.size === 0) return []
    return [...this.#setters].flatMap(([one, { settings }]) => (one === sender ? [] : [...settings]))
  }

  forget(sender: object): void {
    this.#users.delete(sender)
    this.#setters.delete(sender)
    if (this.#reservedFor === sender) this.#reservedFor = undefined
  }
}

function overwrites(setting: Setting, name: string, value: string | undefined): boolean {
  if (setting.name === 'all' || `${setting.name}${name}`.includes('?')) return true
  return setting.name === name && (value === undefined || value !== setting.value)
}
