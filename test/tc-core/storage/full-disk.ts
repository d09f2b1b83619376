// Run by full-disk.process.ts with a small disk: `node full-disk.ts SCHEME DIR`. Reports what happens to writes while the disk is full and afterwards.
import { rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { StorageError } from '../../../tc-core/storage/common/port.ts'
import { openStorage } from '../../../tc-core/storage/open.ts'

const [scheme, disk = ''] = process.argv.slice(2)
const url = `${scheme}:${join(disk, 'store')}`
const bytesOf = (i: number) => Buffer.alloc(50_000, i)
let storage = await openStorage(url)
let next = 0

/** Writes until a write is refused, 100 times at most. */
async function write(): Promise<string> {
  for (const end = next + 100; next < end; next++) {
    const failure = await storage
      .lane('0')
      .setIfAbsent(`k${next}`, bytesOf(next))
      .then(
        (wrote) => (wrote ? null : 'taken'),
        (error: StorageError) => `${error.name}, ${error.kind}: ${error.message}`
      )
    if (failure) return failure
  }
  return 'written'
}

const said = [await write()]
const ballast = join(disk, 'ballast')
for (let round = 0; round < 3; round++) {
  try {
    writeFileSync(ballast, Buffer.alloc(100 * 1024 * 1024))
  } catch {
    // As many as there is space for.
  }
  for (let i = 0; i < 10; i++) said.push(await write())
  rmSync(ballast)
  said.push(await write())
}
await storage.close()
storage = await openStorage(url)
for (let i = 0; i < next; i++)
  if (!(await storage.lane('0').get(`k${i}`))?.equals(bytesOf(i))) said.push(`record ${i} is lost`)
await storage.close()
console.log(JSON.stringify([...new Set(said)]))
