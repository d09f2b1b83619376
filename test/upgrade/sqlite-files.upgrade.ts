// The SQLite folder of a release opens after kills and clean stops. With PEERS, it also goes back and forth.
import { join } from 'node:path'
import test from 'ava'
import { openSqlite } from '../../tc-core/storage/sqlite/sqlite.ts'
import { temporaryDirectory } from '../support/directory.ts'
import { commitsIn, filesIn, folderWith, runSession, WRITES } from '../tc-core/storage/sqlite/folder.ts'
import { checkout, PEERS, RELEASED, STORED } from './released.ts'

for (const commit of PEERS)
  test.serial(`${commit} and this version open each other's folder`, async (t) => {
    const [folder, release] = [temporaryDirectory(t), checkout(commit)]
    for (const end of ['kill', 'stop']) {
      runSession(folder, ['write', 'grow', end], release)
      runSession(folder, ['write', 'checkpoint', 'write', end])
    }
    runSession(folder, ['write', 'kill'], release)
    t.is(await commitsIn(await openSqlite(folder)), 7 * WRITES)
  })

for (const commit of STORED) {
  for (const end of ['kill', 'stop'])
    test.serial(`the folder of ${commit} opens after a ${end}`, async (t) => {
      const folder = temporaryDirectory(t)
      runSession(folder, ['write', 'grow', end], checkout(commit))
      runSession(folder, ['write', 'checkpoint', 'write', end])
      t.is(await commitsIn(await openSqlite(folder)), 3 * WRITES)
    })

  // From 1.0 on, a stop leaves an empty log, which replaces that of the first copy.
  const leavesEmptyLog = RELEASED.indexOf(commit) >= RELEASED.indexOf('95e5467')
  const result = leavesEmptyLog ? 'has all commits' : 'is refused, because the old log stays'
  test.serial(`a second copy of ${commit}'s folder over the first ${result}`, async (t) => {
    const [folder, first] = [temporaryDirectory(t), join(temporaryDirectory(t), 'first')]
    runSession(folder, ['write', `copy=${first}`, 'write', 'grow', 'stop'], checkout(commit))
    const target = folderWith(t, { ...filesIn(first), ...filesIn(folder) })
    if (leavesEmptyLog) return void t.is(await commitsIn(await openSqlite(target)), 2 * WRITES)
    const before = filesIn(target)
    await t.throwsAsync(openSqlite(target), { message: /seata.db-wal does not belong.*delete seata.db-wal/ })
    t.deepEqual(filesIn(target), before)
  })
}
