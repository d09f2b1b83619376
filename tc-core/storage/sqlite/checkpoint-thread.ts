// A helper thread that runs checkpoints: it copies the write-ahead log into the database while the database thread goes
// on writing.
import { DatabaseSync } from 'node:sqlite'
import { workerData } from 'node:worker_threads'
import { Checkpoint, CheckpointSide, type SqliteThreadData } from './protocol.ts'
import { FULL_FLUSH } from './tables.ts'
import { withoutRestart } from './wal-restart.ts'

const { path, shared } = workerData as Pick<SqliteThreadData, 'path' | 'shared'>
const requests = new CheckpointSide(shared)
let db: DatabaseSync | null = null

function open(): DatabaseSync {
  const opened = new DatabaseSync(path)
  // A checkpoint flushes what it needs to in every mode, and this connection commits nothing, so NORMAL is enough.
  opened.exec(`PRAGMA synchronous = NORMAL; ${FULL_FLUSH}`)
  return opened
}

// This loop never ends by itself; the database thread terminates the worker. That thread waits only for requests, so it
// would not notice an exit event.
for (;;) {
  requests.wait()
  try {
    db ??= open()
    withoutRestart(path, () => db!.exec('PRAGMA wal_checkpoint(PASSIVE)'))
    requests.end(Checkpoint.Made)
  } catch {
    // The next checkpoint opens the database again if necessary and starts from the beginning.
    requests.end(Checkpoint.Failed)
  }
}
