// The connections of a request share one session of the database. None may be misled by the state of another.
import type { Dialect } from '../databases/database.ts'
import { hasWords, statementsOf } from '../databases/statements.ts'

interface Setting {
  readonly name: string
  readonly text: string
  /** It ends with the transaction. */
  readonly isLocal: boolean
}

interface User {
  /** Another has sent a statement since its last INSERT. */
  isDisturbed: boolean
  /** The text that has changed each setting. */
  readonly settings: Map<string, string>
}

const SET = /(?:^|;|\*\/)\s*(?:re)?set\s+(?:(local|session)\s+)?(?!constraints\b)([\w.@"]+)[^;]*/gim
const SET_CONFIG = /\bset_config\s*\(\s*'([\w.]+)'\s*,[^;]*?,\s*'?(true|false)'?\s*\)/gi
const ALIASES: Readonly<Record<string, string>> = { time: 'timezone', schema: 'search_path' }
const PARAMETER = /\?|\$\d/
const LAST_RESULT = /\b((last_insert_id|row_count|found_rows|lastval)\s*\(\s*\)|currval\s*\()/i

/** The settings that the text changes. */
export function settingsIn(sql: string, dialect: Dialect): Setting[] {
  const settings: Setting[] = []
  const add = (text: string, name: string, scope = '') => {
    const word = name.replaceAll('"', '').toLowerCase()
    settings.push({ text, name: ALIASES[word] ?? word, isLocal: dialect === 'postgres' && /local|true/i.test(scope) })
  }
  if (statementsOf(sql, dialect).some((one) => /^(re)?set /i.test(one)))
    for (const [text, scope, name] of sql.matchAll(SET)) add(text, name!, scope)
  if (hasWords(sql, dialect, /\bset_config\b/i))
    for (const [text, name, scope] of sql.matchAll(SET_CONFIG)) add(text, name!, scope)
  return settings
}

export class SessionState {
  hasSettings = false
  readonly #users = new Map<object, User>()

  /** To be called just before the statement is sent. Returns why it must not be. */
  admit(sender: object, sql: string, dialect: Dialect): string | undefined {
    const user = this.#users.get(sender) ?? { isDisturbed: false, settings: new Map() }
    const others = [...this.#users.set(sender, user).values()].filter((one) => one !== user)
    if (user.isDisturbed && hasWords(sql, dialect, LAST_RESULT))
      return 'the connections of a request share a session, and another has used it meanwhile: take the id or count from the result of the statement'
    for (const { name, text } of settingsIn(sql, dialect).filter(({ isLocal }) => !isLocal)) {
      if (others.some(({ settings }) => settings.has(name) && (settings.get(name) !== text || PARAMETER.test(text))))
        return `the connections of a request share a session, and another has set ${name}: release that one first`
      user.settings.set(name, text)
      this.hasSettings = true
    }
    if (/^\s*insert\b/i.test(sql)) user.isDisturbed = false
    for (const other of others) other.isDisturbed = true
  }

  forget(sender: object): void {
    this.#users.delete(sender)
  }
}
