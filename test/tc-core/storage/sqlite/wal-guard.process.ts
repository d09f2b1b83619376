// Copies of the folder of a killed server: those that have lost commits are refused, and whole ones open.

import { cpSync, readdirSync, readFileSync, rmSync, statSync, truncateSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { DatabaseSync } from 'node:sqlite'
import test, { type ExecutionContext } from 'ava'
import { openSqlite } from '../../../../tc-core/storage/sqlite/sqlite.ts'
import { runCommand } from '../../../support/command.ts'
import { temporaryDirectory } from '../../../support/directory.ts'
import { eventually } from '../../../support/eventually.ts'
import { longTest } from '../../../support/long-test.ts'
import { NodeProgram } from '../../../support/processes.ts'

/** A folder whose last 40 commits are only in the write-ahead log, unless its process was idle before the kill. */
async function killed(t: ExecutionContext, isIdle = false): Promise<string> {
  const folder = temporaryDirectory(t)
  const program = `
    const storage = await (await import('./tc-core/storage/sqlite/sqlite.ts')).openSqlite(process.argv[1])
    for (let n = 1; n <= 40; n++) await storage.lane('0').set('k', Buffer.from(String(n)))
    await storage.lane('0').set('log:e:00000000000001', Buffer.of(1))
    if (${!isIdle}) process.kill(process.pid, 'SIGKILL')
    console.log('written')`
  const writer = new NodeProgram(t, ['--input-type=module', '-e', program, folder])
  if (isIdle) {
    const salt = () => readFileSync(join(folder, 'seata.db-wal')).readUInt32BE(16)
    await writer.line(/written/)
    const isWhole = () => statSync(join(folder, 'seata.db')).size % 4096 === 0
    // The salt of the twentieth frame is outdated once the log has been started anew.
    await eventually(
      () => isWhole() && salt() !== readFileSync(join(folder, 'seata.db-wal')).readUInt32BE(40 + 19 * 4120)
    )
    writer.child.kill('SIGKILL')
  }
  await eventually(() => writer.child.signalCode !== null)
  return folder
}

function copyOf(t: ExecutionContext, folder: string, change: (wal: string) => void): string {
  const copy = temporaryDirectory(t)
  cpSync(folder, copy, { recursive: true })
  change(join(copy, 'seata.db-wal'))
  return copy
}

async function valueIn(folder: string): Promise<string> {
  const storage = await openSqlite(folder)
  return String(await storage.lane('0').get('k').finally(storage.close))
}

const flip = (at: number) => (path: string) =>
  writeFileSync(
    path,
    readFileSync(path).map((byte, i) => byte ^ Number(i === at))
  )

function useOtherTool(wal: string): void {
  const db = new DatabaseSync(wal.replace(/-wal$/, ''))
  db.exec('SELECT count(*) FROM named')
  db.close()
}

const HARMS = [
  (wal: string) => rmSync(wal),
  (wal: string) => truncateSync(wal),
  (wal: string) => truncateSync(wal, 4_096),
  (wal: string) => truncateSync(wal, 50_000),
  flip(20),
  flip(30_000),
  (wal: string) => {
    rmSync(wal)
    useOtherTool(wal)
  }
]

test('a missing or damaged write-ahead log is refused, and no file changes until the loss is accepted', async (t) => {
  const folder = await killed(t)
  const check = async (copy: string) => {
    const files = () =>
      readdirSync(copy)
        .map((name) => readFileSync(join(copy, name), 'base64'))
        .join()
    const before = files()
    await t.throwsAsync(valueIn(copy), { message: /seata.db-wal is (missing|damaged).*accept-loss/ })
    const accept = (answer: string) => runCommand(['accept-loss', '--kv', `sqlite:${copy}`], {}, async () => answer)
    await t.throwsAsync(accept('no'))
    t.true(files() === before)
    t.regex((await accept('yes')).join(), /seata.db-wal is .*The loss is accepted/s)
    t.not(await valueIn(copy), '40')
  }
  await Promise.all(HARMS.map((harm) => check(copyOf(t, folder, harm))))
})

test('after a kill, the folder opens again and again, also if another tool has opened and closed it', async (t) => {
  const folder = await killed(t)
  const closed = copyOf(t, folder, useOtherTool)
  t.deepEqual(readdirSync(closed), ['seata.db'])
  for (const whole of [closed, closed, folder, folder]) t.is(await valueIn(whole), '40')
})

longTest('a write-ahead log of more than 2 GiB opens', async (t) => {
  t.is(await valueIn(copyOf(t, await killed(t), (wal) => truncateSync(wal, 2 ** 31 + 4_096))), '40')
})

test('an idle store does not need its write-ahead log', async (t) => {
  const folder = await killed(t, true)
  for (const harm of HARMS) t.is(await valueIn(copyOf(t, folder, harm)), '40')
})

test('a malformed file is named with the next step', async (t) => {
  const folder = copyOf(t, await killed(t), useOtherTool)
  // The second place is in the index of the logs' names.
  for (const at of [100, readFileSync(join(folder, 'seata.db')).lastIndexOf('log:e:')]) {
    const copy = copyOf(t, folder, (wal) => flip(at)(wal.replace(/-wal$/, '')))
    await t.throwsAsync(valueIn(copy), { message: /malformed.*seata.db is damaged.*restore a backup/ })
  }
})
