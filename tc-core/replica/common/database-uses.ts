// Remembers under which resource ids each database was used lately. Rows are locked by resource id, so the locks do not
// protect a database that is used under two ids.
import { shownResource } from '../../wire/shown-resource.ts'

export interface DatabaseUse {
  /** The id that the client for Node.js keeps in the database. */
  readonly database: string
  /** The resource id, without its password. */
  readonly resource: string
  readonly application: string
}

/** A use is forgotten after this time, so that the problem is no longer reported once it has been repaired (ms). */
export const REMEMBERED_MS = 15 * 60_000
/**
 * Nodes send each other all their uses, so the list is limited. A full list is renewed bit by bit, which lets further
 * resources appear in turn.
 */
export const MAX_USES = 256
const MAX_NAME = 300
/** Longer application data or resource ids cannot come from the client for Node.js. */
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

  /**
   * Forgets old uses, and returns the others. Call it regularly, because `see` takes its time from here.
   * @param now steady clock (ms)
   */
  recent(now: number): DatabaseUse[] {
    this.#now = now
    for (const [resourceId, known] of this.#uses) {
      known.at ||= now
      if (now - known.at >= REMEMBERED_MS || this.#uses.size >= MAX_USES) this.#uses.delete(resourceId)
    }
    return Array.from(this.#uses.values(), ({ use }) => use)
  }
}
