// What the undo log says about itself: its own id, and the resource id of its database. Services see each other's
// global locks only if they have the same resource id, so the first of them records its id, and others are refused.

import { hash } from 'node:crypto'
import { withoutLogin } from '../../../tc-core/base/secrets.ts'
import { hasCode, invalidOption, SeataError } from '../common/errors.ts'
import type { Session } from '../databases/database.ts'
import { type ResourceRecord, resourceRemovalSql, type UndoLog } from './common/undo-log.ts'
import type { Schema } from './schema.ts'

/** How many ids of replaced undo logs are remembered. */
const MAX_LOG_IDS = 100
/** Java gives each schema of a PostgreSQL database its own resource id. */
const SCHEMA_PARAMETER = /\?currentSchema=.*/

export const ONE_POOL =
  'Within one service, all code must share one wrapped pool for each database, and name the schema in its SQL if there are several'

export class Identity {
  readonly #schema: Schema
  readonly #resourceId: string
  readonly #isSharedWithJava: boolean
  /** The ids that the undo log has had, the newest first. */
  #logIds: readonly string[] = []
  #reading: Promise<void> | undefined
  /** Why no row may be locked or checked under our resource id. */
  #refusal: SeataError | undefined = new SeataError('SEATA_AT_UNAVAILABLE', 'the ids in undo_log are not read yet')

  constructor(schema: Schema, resourceId: string, isSharedWithJava: boolean) {
    this.#schema = schema
    this.#resourceId = resourceId
    this.#isSharedWithJava = isSharedWithJava
  }

  /** Reads the ids, unless that is done. It takes a connection, so call it before a local transaction begins. */
  load(): Promise<void> {
    return (this.#reading ??= this.refresh())
  }

  /** Rejects if the database has another resource id. A replica passes, because it only serves reads. */
  async check(): Promise<void> {
    await (this.#reading = this.refresh())
    if (hasCode(this.#refusal, 'SEATA_OPTION_INVALID')) throw this.#refusal
  }

  /** Throws unless rows may be locked and checked under our resource id. The next `load` then reads again. */
  assertConfirmed(): void {
    if (!this.#refusal) return
    this.#reading = undefined
    throw this.#refusal
  }

  /** The id of the undo log as it was last read. At worst, an outdated id makes a rollback ask for an operator. */
  get logId(): string {
    return this.#logIds[0]!
  }

  hadLog(id: unknown): boolean {
    return this.#logIds.includes(id as string)
  }

  /** Never rejects. A failure leaves a confirmed id in force. */
  async refresh(): Promise<void> {
    try {
      const { undoLog } = await this.#schema.installation()
      this.#refusal = await this.#schema.withLog((log, session) => this.#read(log, session, undoLog), 'reserve')
    } catch (cause) {
      if (!this.#refusal) return
      this.#reading = undefined
      const text = `the ids in undo_log cannot be read or written: ${(cause as Error).message}`
      this.#refusal = new SeataError('SEATA_AT_UNAVAILABLE', text, { cause })
    }
  }

  /** Records the ids that are missing, and resolves with the refusal, if there is one. */
  async #read(log: UndoLog, session: Session, name: string): Promise<SeataError | undefined> {
    let recorded = await log.resource(session)
    if (!recorded || !this.#isOurs(recorded)) {
      // A replica has an address of its own.
      if (await log.isReadOnly(session)) return new SeataError('SEATA_AT_UNAVAILABLE', 'the database is read-only')
      await log.offerResource(session, this.#own)
      recorded = (await log.resource(session))!
    }
    this.#logIds = [...new Set([await log.id(session), ...this.#logIds])].slice(0, MAX_LOG_IDS)
    return this.#isOurs(recorded) ? undefined : otherId(this.#own, recorded, name)
  }

  get #own(): ResourceRecord {
    return { digest: hash('sha256', this.#resourceId), shown: withoutLogin(this.#resourceId) }
  }

  #isOurs({ digest, shown }: ResourceRecord): boolean {
    const databaseIn = (id: string): string => id.replace(SCHEMA_PARAMETER, '')
    return digest === this.#own.digest || (this.#isSharedWithJava && databaseIn(shown) === databaseIn(this.#resourceId))
  }
}

function otherId(own: ResourceRecord, recorded: ResourceRecord, undoLog: string): SeataError {
  const isWhole = hash('sha256', recorded.shown) === recorded.digest
  return invalidOption(
    'resourceId',
    `"${recorded.shown}"${isWhole ? '' : ' with its login'}, which is the id in use for this database, and not "${own.shown}": services with different ids do not see each other's locks. ${ONE_POOL}. To give a copy of a database its own id, or to change the id, let its transactions end, stop its services, and run: ${resourceRemovalSql(undoLog)}`
  )
}
