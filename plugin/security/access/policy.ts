// Says which logins exist, and what needs no credential. It combines the options with the access file, which may change
// at any time.
import type { Config } from '../../config/config.ts'
import { type Door, opens } from '../../config/options/open.ts'
import { isPublicPassword } from '../../config/options/secret-mistakes.ts'
import { asksForLogin, type HttpRules, type User } from './schema.ts'

/**
 * Who can reach the HTTP routes of a process:
 * - `loopback`: only programs on this machine
 * - `network`: anybody, as far as we know. That includes an app's port, which a proxy may publish
 * - `private`: only our own processes, which have proved a key when they connected
 */
export type Reach = 'loopback' | 'network' | 'private'

export interface PolicyOptions {
  readonly config: Pick<Config, 'open' | 'clusterKey' | 'consolePassword'>
  readonly reach: Reach
  readonly file: () => HttpRules
  /** The user of the options `consoleUser` and `consolePassword`, unless that password is the public one. */
  readonly consoleUser: User | null
}

export class Policy {
  readonly reach: Reach
  readonly #options: PolicyOptions
  readonly #listed: readonly string[]
  #hasAsked = false

  constructor(options: PolicyOptions) {
    this.#options = options
    this.reach = options.reach
    this.#listed = options.config.open.split(',')
  }

  /** The user of the options counts only while the access file names no people, who would replace that user. */
  get rules(): HttpRules {
    const { file, consoleUser } = this.#options
    return consoleUser && !this.#namesPeople ? { ...file(), users: [consoleUser] } : file()
  }

  get #namesPeople(): boolean {
    const { users, oidc } = this.#options.file()
    return users !== undefined || oidc !== undefined
  }

  /** Once the file has asked for a login, no later version opens the routes, because it may be only half written. */
  get fileAsksForLogin(): boolean {
    return (this.#hasAsked ||= asksForLogin(this.#options.file()))
  }

  get hasLogins(): boolean {
    return this.fileAsksForLogin || this.#options.consoleUser !== null
  }

  /** Whether Seata's public login is configured, which may discover servers and nothing else. */
  get hasPublicLogin(): boolean {
    return isPublicPassword(this.#options.config.consolePassword) && !this.#namesPeople
  }

  /** Whether the routes are open to this user and root, because no network reaches them and no credential is set. */
  get trustsLoopback(): boolean {
    return this.reach === 'loopback' && this.#options.config.clusterKey === '' && !this.hasLogins
  }

  readonly isOpen = (door: Door): boolean => {
    const usual = this.fileAsksForLogin ? ['health'] : ['health', 'discovery']
    return opens([...this.#listed, ...(this.#options.file().open ?? usual)], door)
  }
}
