// `tcc` and `step` of a client: checks what users declare, and makes resources of it.
import { invalidOption } from '../common/errors.ts'
import { checkKeys, checkNested, type Settings } from '../common/options.ts'
import type { Resources } from '../connection/resource.ts'
import type { Transactions } from '../transactions/transaction.ts'
import type { Action, ActionOptions, Declarations } from './definitions.ts'
import { Fences } from './fence/fences.ts'
import { type Handlers, TccAction } from './tcc-action.ts'

/** The length is that of the column `action_name`. */
const NAME = /^[^\s,\p{C}]{1,64}$/u
const OPTIONS = ['fence', 'effects', 'nested', 'retention']
const HOUR_MS = 3_600_000
const DEFAULT_RETENTION_MS = 7 * 24 * HOUR_MS
const MAX_RETENTION_MS = 3_650 * 24 * HOUR_MS

export class Actions {
  readonly #transactions: Transactions
  readonly #resources: Resources
  readonly #settings: Settings
  readonly #fences: Fences
  readonly #actions: TccAction[] = []

  constructor(transactions: Transactions, resources: Resources, settings: Settings) {
    this.#transactions = transactions
    this.#resources = resources
    this.#settings = settings
    this.#fences = new Fences(settings.log)
  }

  readonly api: Declarations = {
    tcc: (name, definition) => {
      check(name, definition, ['prepare', 'commit', 'rollback'])
      return this.#declare(name, definition, definition as Handlers)
    },
    // A step is registered as a TCC branch. For a saga branch Java's server sends no commit, and its row in the fence would never end.
    step: (name, definition) => {
      check(name, definition, ['run', 'compensate'])
      const handlers = {
        prepare: definition.run.bind(definition),
        commit() {},
        rollback: definition.compensate.bind(definition)
      }
      return this.#declare(name, definition, handlers as Handlers)
    }
  }

  /** Checks the fences of all actions so far. */
  async ready(): Promise<void> {
    for (const action of this.#actions) await action.ready()
  }

  /** Call it when no more phase two can come. */
  close(): Promise<void> {
    return this.#fences.close()
  }

  #declare<Input, Result>(name: string, options: ActionOptions<unknown>, handlers: Handlers): Action<Input, Result> {
    const nested = checkNested(`nested of ${name}`, options.nested) ?? this.#settings.nested
    const fence = options.fence === false ? undefined : this.#fences.of(options.fence)
    const isExternal = options.effects === 'external'
    const action = new TccAction(name, {
      handlers,
      fence,
      isExternal,
      nested,
      transactions: this.#transactions,
      resources: this.#resources,
      log: this.#settings.log
    })
    this.#resources.declare(action)
    this.#actions.push(action)
    if (fence) this.#fences.keepClean(fence, name, options.retention ?? DEFAULT_RETENTION_MS)
    const call = async (input: Input) => {
      const transaction = this.#transactions.required()
      return transaction.track(() => action.call(transaction, input)) as Promise<Result>
    }
    return Object.assign(call, { ready: () => action.ready() })
  }
}

function check(name: string, definition: ActionOptions<unknown>, handlers: readonly string[]): void {
  if (typeof name !== 'string' || !NAME.test(name))
    throw invalidOption('the name of an action', '1 to 64 characters, without commas, spaces and control characters')
  // A misspelled `effects` would silently leave external effects without a rollback.
  checkKeys(`the definition of ${name}`, definition, [...OPTIONS, ...handlers])
  for (const handler of handlers) {
    if (typeof Reflect.get(definition, handler) !== 'function')
      throw invalidOption(`${handler} of ${name}`, 'a function')
  }
  const { effects = 'local', retention = DEFAULT_RETENTION_MS } = definition
  if (effects !== 'local' && effects !== 'external') throw invalidOption(`effects of ${name}`, 'local or external')
  if (!Number.isInteger(retention) || retention < HOUR_MS || retention > MAX_RETENTION_MS)
    throw invalidOption(`retention of ${name}`, 'a number of milliseconds, from one hour to ten years')
}
