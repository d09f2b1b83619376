// Opens an LMDB environment with our settings.
import { join } from 'node:path'
import { open, type RootDatabase } from 'lmdb'
import { flushPath, PRIVATE_FILE } from '../common/directory.ts'

export type Database = RootDatabase<Buffer, Buffer>

export function openDatabase(directory: string): Database {
  // After a failed commit, LMDB restores the previous pages. They must be on disk before anything else is written.
  flushPath(join(directory, 'data.mdb'))
  // overlappingSync off: a write resolves after its fsync and is not visible before. eventTurnBatching off: a commit
  // starts at once instead of at the end of the event turn, because we batch ourselves (0.42 ms instead of 0.60 ms, p50
  // of single writes).
  return open<Buffer, Buffer>({
    path: directory,
    // By default, lmdb takes a path with a dot for a file.
    noSubdir: false,
    encoding: 'binary',
    keyEncoding: 'binary',
    overlappingSync: false,
    eventTurnBatching: false,
    pageSize: 16384,
    // The option is missing in the types of lmdb.
    ...{ permissionsMode: PRIVATE_FILE }
  })
}
