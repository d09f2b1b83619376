// Handles the file name `-`, which means standard input or output. The backup passes through a temporary file: a slow
// reader must not hold up the copy, and a restore checks everything before it writes.
import { createReadStream, createWriteStream, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { pipeline } from 'node:stream/promises'
import { isatty } from 'node:tty'
import { SeataError } from '../../../tc-core/base/errors.ts'
import type { Defer } from '../../managed-etcd/folder-store.ts'
import { invalid } from '../../system/invalid.ts'

export const STANDARD_STREAM = '-'

/** Returns the path of a temporary file that stands in for a stream. Only the current user can access it. */
export function temporaryFile(stream: 'input' | 'output', defer: Defer): string {
  if (isatty(stream === 'input' ? 0 : 1)) throw invalid(`standard ${stream} is a terminal: redirect it, or name a file`)
  try {
    const folder = mkdtempSync(join(tmpdir(), 'seata-backup-'))
    defer(() => rmSync(folder, { recursive: true, force: true }))
    return join(folder, `standard-${stream}`)
  } catch (error) {
    throw invalid(`- needs a temporary file: set TMPDIR to a writable folder (${(error as Error).message})`)
  }
}

export async function sendToOutput(path: string): Promise<void> {
  for await (const chunk of createReadStream(path)) {
    const error = await new Promise<Error | null | undefined>((resolve) => process.stdout.write(chunk, resolve))
    if (error) throw new SeataError('SEATA_BACKUP_FAILED', [`standard output fails: ${error.message}`], error)
  }
}

/** Resolves with the path of a file that has all of standard input. */
export async function saveInput(defer: Defer): Promise<string> {
  const path = temporaryFile('input', defer)
  await pipeline(process.stdin, createWriteStream(path))
  return path
}
