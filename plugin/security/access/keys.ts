// The keys that make a caller an admin, and that sign logins. With a cluster key, there is no other. Without one, a
// process has the key that it shares with its peers, its workers or its cluster, and one in a file for the commands on
// its machine.
import { rmSync } from 'node:fs'
import type { Logger } from '../../../tc-core/base/logger.ts'
import { type Secret, secretOf, spellingsOf } from '../../../tc-core/base/secrets.ts'
import type { Config } from '../../config/config.ts'
import { ensureKeyFile, keyFileOf, randomKey } from './key-file.ts'

export class Keys {
  readonly #configured: readonly string[]
  #ofRun: string
  readonly #logger: Logger
  #stored: Secret = ''
  #hasReadStored = () => true
  /** The keys in the files, by port. */
  readonly #filed = new Map<number, { readonly key: string; readonly file: string; readonly isTemporary: boolean }>()

  /** @param ofRun a key that lasts as long as the command, and that all of its workers have */
  constructor(config: Pick<Config, 'clusterKey' | 'acceptedClusterKey'>, logger: Logger, ofRun = randomKey()) {
    this.#configured = [config.clusterKey, config.acceptedClusterKey].filter((key) => key).flatMap(spellingsOf)
    this.#ofRun = ofRun
    this.#logger = logger
  }

  get hasClusterKey(): boolean {
    return this.#configured.length > 0
  }

  /** False while a peer has not read its key. It can then neither judge a login, nor sign one for all peers. */
  get areComplete(): boolean {
    return this.hasClusterKey || this.#hasReadStored()
  }

  /** The first one signs logins, so the order puts the keys first that reach furthest and last longest. */
  get accepted(): readonly string[] {
    if (this.hasClusterKey) return this.#configured
    const filed = [...this.#filed.values()].sort((a, b) => Number(a.isTemporary) - Number(b.isTemporary))
    return [this.areComplete ? secretOf(this.#stored) : '', ...filed.map(({ key }) => key), this.#ofRun].filter(
      (key) => key
    )
  }

  /** The key with which this process signs its requests to other processes. */
  readonly shared = (): string => this.#configured[0] ?? (secretOf(this.#stored) || this.#ofRun)

  /** Adds the key that peers have in their store. */
  useStored(key: Secret, hasRead = () => true): void {
    this.#hasReadStored = hasRead
    this.#stored = key
  }

  /**
   * Shares a key with the other nodes and gateways of a cluster that has no cluster key. Its links are on loopback, so
   * they are all on this machine, but their HTTP routes may listen on a network and then need a credential.
   */
  shareOnMachine(cluster: string): void {
    if (this.hasClusterKey) return
    try {
      this.#ofRun = ensureKeyFile(keyFileOf(`cluster-${cluster}`))
    } catch {
      // Routes on loopback need no key. For the others, `admitCommands` reports that no file can be written.
    }
  }

  /**
   * Lets the commands on this machine in, at a port of our routes.
   * @param isTemporary whether the system has chosen the port, so that no later process will use its file
   * @param isNeeded false if only other users of this machine need a credential, which is worth no line in the log
   */
  admitCommands(port: number, isTemporary: boolean, isNeeded = true): void {
    if (this.hasClusterKey || this.#filed.has(port)) return
    try {
      const file = keyFileOf(port)
      this.#filed.set(port, { key: ensureKeyFile(file), file, isTemporary })
      if (isNeeded)
        this.#logger.info({ port, file }, 'HTTP needs a credential: `fastify-seata console` prints a link that logs in')
    } catch (error) {
      this.#logger[isNeeded ? 'warn' : 'debug'](
        { port, trouble: (error as Error).message },
        'commands cannot log in, because no key file can be written: set XDG_STATE_HOME to a writable folder, or set clusterKey'
      )
    }
  }

  close(): void {
    for (const { file, isTemporary } of this.#filed.values()) if (isTemporary) rmSync(file, { force: true })
  }
}
