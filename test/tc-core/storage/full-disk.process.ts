// Stores on a full disk, and after there is space again.

import { spawnSync } from 'node:child_process'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import test from 'ava'
import { longUnless } from '../../support/long-test.ts'
import { skipUnless } from '../../support/skip.ts'
import { TOLD } from './told.ts'

const disk = mkdtempSync(join(tmpdir(), 'seata-full-'))
test.after.always(() => rmSync(disk, { recursive: true, force: true }))

/** Runs a command with a small disk mounted at `disk`. Only that command sees the disk, which disappears with it. */
function onDisk(...command: string[]) {
  const mount = 'mount -t tmpfs -o size=64m none "$0" && exec "$@"'
  return spawnSync('unshare', ['--user', '--map-root-user', '--mount', 'sh', '-c', mount, disk, ...command], {
    encoding: 'utf8'
  })
}

const NO_MOUNT = 'needs the right to mount'
const canMount = onDisk('true').status === 0
const mounted = skipUnless(canMount, NO_MOUNT)
const FULL = { sqlite: 'database or disk is full', lmdb: 'the disk is full: LMDB needs 16 MiB of free space' }

for (const [scheme, words] of Object.entries(FULL)) {
  mounted(`${scheme}: a full disk refuses writes, keeps what it has, and goes on when there is room`, (t) => {
    const run = onDisk(process.execPath, join(import.meta.dirname, 'full-disk.ts'), scheme, disk)
    t.is(run.signal, null, run.stderr)
    t.deepEqual(JSON.parse(run.stdout || run.stderr), ['written', `StorageError, full: ${words}`])
  })

  const declare = skipUnless(canMount, NO_MOUNT, longUnless(scheme === 'sqlite'))
  declare(`${scheme}: a start on a full disk raises the alert and solves it, and a read-only disk is named`, (t) => {
    const run = onDisk(process.execPath, join(import.meta.dirname, 'disk-at-start.ts'), scheme, disk)
    t.is(run.status, 0, run.stderr)
    const [opened, solved, readOnly] = JSON.parse(run.stdout)
    t.regex(opened, TOLD.full)
    t.regex(solved, /^Solved: The store is full/)
    t.regex(readOnly, TOLD['read-only'])
  })
}
