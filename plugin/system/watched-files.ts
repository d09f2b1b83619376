// Files that are read again when they change, such as certificates. If a changed file is invalid, the earlier content
// stays in use.
import { readFileSync } from 'node:fs'
import { isDeepStrictEqual } from 'node:util'
import type { Logger } from '../../tc-core/base/logger.ts'
import { backgroundClock, type Clock, every } from '../../tc-core/base/runtime.ts'
import { invalid } from './invalid.ts'

/** How often the files are read (ms). File events would miss the symbolic links that Kubernetes and certbot change. */
const CHECK_MS = 2_000
/**
 * How long a change has to stay before it is used (ms). The first half of a file often has no mistake, but lacks rules.
 */
const SETTLE_MS = 500

export class WatchedFiles<Content> {
  readonly #paths: readonly string[]
  readonly #parse: (bytes: readonly Buffer[]) => Content
  readonly #logger: Logger
  readonly #clock: Pick<Clock, 'timer'>
  readonly #stopChecking: () => void
  #cancelSettling = () => {}
  #bytes: readonly Buffer[]
  #content: Content
  #trouble = ''
  readonly #listeners: ((content: Content) => void)[] = []
  /** The text of each file given to `alsoWatch`; null if a file cannot be read. */
  #named: ReadonlyMap<string, string | null> = new Map()

  /**
   * Throws SEATA_OPTION_INVALID if the files cannot be used now.
   * @param parse throws an error that says what is wrong
   */
  constructor(
    paths: readonly string[],
    parse: (bytes: readonly Buffer[]) => Content,
    logger: Logger,
    clock = backgroundClock
  ) {
    this.#paths = paths
    this.#parse = parse
    this.#logger = logger
    this.#clock = clock
    try {
      this.#bytes = this.#read()
      this.#content = parse(this.#bytes)
    } catch (error) {
      throw invalid(`${paths.join(', ')}: ${(error as Error).message}`)
    }
    this.#stopChecking = every(clock, CHECK_MS, () => this.#check())
  }

  get content(): Content {
    return this.#content
  }

  onChange(then: (content: Content) => void): void {
    this.#listeners.push(then)
  }

  /** From now on, the content also counts as changed when one of these files changes, or can be read again. */
  alsoWatch(paths: readonly string[]): void {
    this.#named = new Map(paths.map((path) => [path, readIfPossible(path)]))
  }

  #read(): Buffer[] {
    return this.#paths.map((path) => readFileSync(path))
  }

  /** @param seen what all files contained a moment ago, when a change was found */
  #check(seen?: unknown): void {
    try {
      const bytes = this.#read()
      const found = [bytes, [...this.#named.keys()].map(readIfPossible)]
      if (isDeepStrictEqual(found, [this.#bytes, [...this.#named.values()]])) return this.#reportTrouble('')
      if (!isDeepStrictEqual(found, seen)) {
        this.#cancelSettling()
        this.#cancelSettling = this.#clock.timer(SETTLE_MS, () => this.#check(found))
        return
      }
      // This throws while only one of a certificate and its key is replaced. Both are then read again at the next
      // check.
      const content = this.#parse(bytes)
      this.#bytes = bytes
      this.#content = content
      this.#reportTrouble('')
      this.#logger.info({ files: this.#paths }, 'files have changed and are used from now on')
      for (const then of this.#listeners) then(content)
    } catch (error) {
      this.#reportTrouble((error as Error).message)
    }
  }

  /** Logs each new error once. */
  #reportTrouble(trouble: string): void {
    if (trouble === this.#trouble) return
    this.#trouble = trouble
    if (trouble !== '')
      this.#logger.error({ files: this.#paths, trouble }, 'files cannot be used, and what was read before stays in use')
  }

  close(): void {
    this.#stopChecking()
    this.#cancelSettling()
  }
}

function readIfPossible(path: string): string | null {
  try {
    return readFileSync(path, 'latin1')
  } catch {
    return null
  }
}
