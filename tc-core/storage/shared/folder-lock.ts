// Keeps a second coordinator with workers away from the folder of a store. Its workers would take the places of the
// first coordinator's, which would then serve no client.

import { join } from 'node:path'
import { SeataError } from '../../base/errors.ts'
import { placeOf, storeKindOf } from '../../base/store-kinds.ts'
import { makePrivateFile } from '../common/directory.ts'

const FILE = 'workers.lock'

/**
 * Locks the folder until the returned function is called, or this process ends in whatever way. Throws
 * SEATA_STORE_OPEN_FAILED if it is locked. A store without a folder has no lock.
 * @param url the URL of a store that is open, so that the folder exists
 */
export function lockFolder(url: string): () => void {
  if (!storeKindOf(url)?.file) return () => {}
  const folder = placeOf(url)
  // Node.js has no file locks of its own. Those of SQLite end with the process, and need no server. The module is not
  // imported, because old versions of Node.js lack it.
  const { DatabaseSync } = process.getBuiltinModule('node:sqlite')
  // The file is private, because any user who can read it could lock it.
  makePrivateFile(join(folder, FILE))
  const file = new DatabaseSync(join(folder, FILE))
  try {
    file.exec('PRAGMA locking_mode = EXCLUSIVE; BEGIN EXCLUSIVE')
  } catch (error) {
    file.close()
    const isLocked = /locked/.test((error as Error).message)
    const reason = isLocked ? 'a coordinator with workers is using it' : (error as Error).message
    throw new SeataError('SEATA_STORE_OPEN_FAILED', [url, reason], error)
  }
  return () => file.close()
}
