// Temporary directories.
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { TestContext } from './context.ts'

/** Creates an empty directory. It is removed at the end of the test. */
export function temporaryDirectory(t: TestContext): string {
  const directory = mkdtempSync(join(tmpdir(), 'seata-test-'))
  t.teardown(() => rmSync(directory, { recursive: true, force: true }))
  return directory
}
