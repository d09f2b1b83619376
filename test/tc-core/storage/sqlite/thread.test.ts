// The thread of a SQLite store ends, and the system does not allow a new one for a while.
import { mkdtempSync, rmSync } from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import workerThreads, { type Worker } from 'node:worker_threads'
import type { SqliteThreadData } from '../../../../tc-core/storage/sqlite/protocol.ts'
import { openSqlite } from '../../../../tc-core/storage/sqlite/sqlite.ts'
import { eventually } from '../../../support/eventually.ts'
import { slowTest } from '../../../support/slow-test.ts'

slowTest('the database thread is replaced as soon as the system allows more threads', async (t) => {
  const directory = mkdtempSync(join(tmpdir(), 'seata-'))
  const workers: Worker[] = []
  const listen = (worker: Worker) => workers.push(worker)
  process.on('worker', listen)
  const { Worker: allowed } = workerThreads
  const allow = (type: typeof Worker) => {
    workerThreads.Worker = type
    syncBuiltinESMExports()
  }
  t.teardown(() => {
    allow(allowed)
    process.off('worker', listen)
    rmSync(directory, { recursive: true })
  })
  const storage = await openSqlite(directory)
  let refused = 0
  const memory = new Set<unknown>()
  allow(
    class {
      constructor(_file: URL, { workerData }: { workerData: SqliteThreadData }) {
        refused++
        memory.add(workerData.shared.bytes)
        throw new Error('EAGAIN')
      }
    } as never
  )
  await workers[0]!.terminate()
  await eventually(() => refused === 2)
  allow(allowed)
  const lane = storage.lane('0')
  const works = () =>
    lane.set('k', Buffer.from('v')).then(
      () => true,
      () => false
    )
  await eventually(works, 'a new database thread')
  await storage.close()
  t.is(refused, 2)
  t.is(memory.size, 1, 'refused starts share their memory')
})
