// A data.mdb that has lost its end is refused, but not one that LMDB itself has left short.
import { readFileSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import test from 'ava'
import { openDatabase } from '../../../tc-core/storage/lmdb/database.ts'
import { openLmdb } from '../../../tc-core/storage/lmdb/lmdb.ts'
import { temporaryDirectory } from '../../support/directory.ts'

const PAGE = 16_384

test('a cut file is refused with the next step, and left as it is', async (t) => {
  // The last page belongs only to the list of free pages after 2 writes, and only to a value after 20.
  for (const [writes, keptOf] of [
    [60, (bytes: number) => bytes / 2],
    [2, (bytes: number) => bytes - PAGE],
    [20, (bytes: number) => bytes - PAGE]
  ] as const) {
    const folder = temporaryDirectory(t)
    const path = join(folder, 'data.mdb')
    const storage = await openLmdb(folder)
    for (let n = 0; n < writes; n++) await storage.lane('0').set(`k${n}`, Buffer.alloc(n % 20 === 19 ? 70_000 : 2_000))
    await storage.close()
    const whole = readFileSync(path)
    const cut = whole.subarray(0, keptOf(whole.length))
    writeFileSync(path, cut)
    const message = RegExp(`data.mdb is damaged: it has only ${cut.length} of ${whole.length} bytes.*restore a backup`)
    await t.throwsAsync(openLmdb(folder), { message })
    t.true(readFileSync(path).equals(cut))
  }
})

test('a file opens if its missing pages are free', async (t) => {
  const folder = temporaryDirectory(t)
  const path = join(folder, 'data.mdb')
  const db = openDatabase(folder)
  const isShort = () => statSync(path).size <= (db.getStats() as { lastPageNumber: number }).lastPageNumber * PAGE
  db.putSync(Buffer.from('kept'), Buffer.from('value'))
  for (let round = 1; round <= 20 && !isShort(); round++) {
    const keys = Array.from({ length: 20 * round }, (_, n) => Buffer.from(`passing${n}`))
    db.transactionSync(() => {
      for (const key of keys) db.putSync(key, Buffer.alloc(3_000))
      for (const key of keys) db.removeSync(key)
    })
  }
  t.true(isShort())
  await db.close()
  const before = readFileSync(path)
  const storage = await openLmdb(folder)
  t.is(String(await storage.lane('0').get('kept')), 'value')
  await storage.close()
  t.true(readFileSync(path).equals(before))
})
