// Under which resource ids databases were used lately. Rows are locked by resource id, so a database with two of them is not protected.
import { shownResource } from '../../wire/shown-resource.ts'

export interface DatabaseUse {
  /** The id that the client for Node.js keeps in the database. */
  readonly database: string
  /** Without its password. */
  readonly resource: string
  readonly application: string
}

/** A use is forgotten after this time, so that a repair ends the problem (ms). */
export const REMEMBERED_MS = 15 * 60_000
/** Nodes send all to each other. With more resources, they take turns. */
export const MAX_USES = 256
const MAX_NAME = 300
/** Longer application data and resource ids are not those of that client. */
const MAX_TEXT = 1_000
/** In PostgreSQL, the name of the undo log follows the id, because Java has a resource for each schema. */
const DATABASE = /^(?=.*"undoLog":"node-).*?"database":"((?:[^"\\]|\\.){1,300})"/

export class DatabaseUses {
  /** By resource id. */
  readonly #uses = new Map<string, { readonly use: DatabaseUse; readonly data: string; at: number }>()
  #now = 0

  /** Called for every branch. It usually costs one lookup, and reads no clock. */
  see(resourceId: string, applicationData: string, application: string): void {
    if (applicationData.length > MAX_TEXT || !applicationData.includes('"database"')) return
    const known = this.#uses.get(resourceId)
    const database = known?.data === applicationData ? known.use.database : DATABASE.exec(applicationData)?.[1]
    if (database === undefined || resourceId.length > MAX_TEXT) return
    if (database === known?.use.database) return void (known.at = this.#now)
    if (!known && this.#uses.size >= MAX_USES) return
    const resource = shownResource(resourceId).slice(0, MAX_NAME)
    const use = { database, resource, application: application.slice(0, MAX_NAME) }
    this.#uses.set(resourceId, { use, data: applicationData, at: this.#now })
  }

  /** To be called regularly. @param now steady clock (ms) */
  recent(now: number): DatabaseUse[] {
    this.#now = now
    for (const [resourceId, known] of this.#uses) {
      known.at ||= now
      if (now - known.at >= REMEMBERED_MS || this.#uses.size >= MAX_USES) this.#uses.delete(resourceId)
    }
    return Array.from(this.#uses.values(), ({ use }) => use)
  }
}
