// The program that cut-file.ts runs: `node read-all.ts DIRECTORY`. It uses the pages of a store, and changes none.
import { ABORT } from 'lmdb'
import { openDatabase } from './database.ts'

const db = openDatabase(process.argv[2]!)
// LMDB's buffers can point into the mapped file, so only a copy reads all of a value.
for (const { value } of db.getRange()) Buffer.from(value)
// Only a write reads the list of free pages.
db.transactionSync(() => {
  db.putSync(Buffer.of(1), Buffer.of(1))
  return ABORT
})
await db.close()
