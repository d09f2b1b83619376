// Notices a data.mdb that has lost its end. LMDB maps the file into memory, so the first use of a missing page would
// kill the process with SIGBUS, and without a message.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { statSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { StorageError } from '../common/port.ts'
import type { Database } from './database.ts'

/** Rejects with StorageError. To be called before the first read. */
export async function refuseCutFile(db: Database, directory: string): Promise<void> {
  const path = join(directory, 'data.mdb')
  // Count the pages before the file is measured, because another process writes its pages before it counts them.
  const { lastPageNumber, pageSize } = db.getStats() as { lastPageNumber: number; pageSize: number }
  const [expected, { size }] = [(lastPageNumber + 1) * pageSize, statSync(path)]
  if (size >= expected) return
  // A healthy file can be short too, because LMDB never writes pages that a transaction has taken and freed again.
  // So another process tries whether a missing page is in use.
  const extension = import.meta.url.endsWith('.ts') ? 'ts' : 'js'
  const program = fileURLToPath(new URL(`./read-all.${extension}`, import.meta.url))
  const trial = spawn(process.execPath, [program, directory], { stdio: 'ignore' })
  // A system that refuses the process gives no evidence of damage.
  const [, signal] = await once(trial, 'exit').catch(() => [])
  if (signal !== 'SIGBUS') return
  const advice = 'Bring back the whole file, or restore a backup: see docs/guides/operate/damage.md'
  throw new StorageError(`${path} is damaged: it has only ${size} of ${expected} bytes. ${advice}`, { kind: 'data' })
}
