// What a process notices of a shared store when the process that has it ends, is slow, or is asked too much.
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { ExecutionContext } from 'ava'
import test from 'ava'
import { type Lane, type Storage, StorageError } from '../../../../tc-core/storage/common/port.ts'
import { openMemory } from '../../../../tc-core/storage/memory.ts'
import { openStorage } from '../../../../tc-core/storage/open.ts'
import { serveStorage } from '../../../../tc-core/storage/shared/server.ts'
import { slowTest } from '../../../support/slow-test.ts'

const directory = mkdtempSync(join(tmpdir(), 'seata-shared-'))
test.after.always(() => rmSync(directory, { recursive: true, force: true }))
let sockets = 0
const newPath = () => join(directory, `${sockets++}`)

async function open(t: ExecutionContext, path: string): Promise<Lane> {
  const storage = await openStorage(`shared:${path}`)
  t.teardown(() => storage.close())
  return storage.lane('0')
}

/**
 * A store whose writes take effect, but are confirmed only after `go`.
 * @param count number of writes after which `asked` resolves
 */
function slowStore(count: number) {
  const real = openMemory()
  const gate = Promise.withResolvers<void>()
  const calls: string[] = []
  const asked = Promise.withResolvers<void>()
  const lane = (name: string): Lane => {
    const inner = real.lane(name)
    const later = async <T>(key: string, result: Promise<T>) => {
      if (calls.push(key) === count) asked.resolve()
      const value = await result
      await gate.promise
      return value
    }
    return {
      get: (key) => inner.get(key),
      getMany: (keys) => inner.getMany(keys),
      setIfAbsent: (key, value) => later(key, inner.setIfAbsent(key, value)),
      set: (key, value) => later(key, inner.set(key, value)),
      delete: (keys) => inner.delete(keys)
    }
  }
  return { storage: { ...real, lane } satisfies Storage, go: gate.resolve, asked: asked.promise, calls }
}

/** Repeats a call until the store is reached again. */
async function whenReached<T>(call: () => Promise<T>): Promise<T> {
  for (;;) {
    try {
      return await call()
    } catch (error) {
      if (!(error instanceof StorageError)) throw error
      await new Promise((resolve) => setTimeout(resolve, 10))
    }
  }
}

test('a claim whose answer is lost fails, and took effect once; the next process at the same path is found', async (t) => {
  const path = newPath()
  const { storage, asked, calls } = slowStore(1)
  const first = await serveStorage(storage, path)
  const lane = await open(t, path)
  const claim = lane.setIfAbsent('claim', Buffer.from('mine'))
  await asked
  // Both listen for a moment. The first one must not remove the socket of the second.
  const second = await serveStorage(storage, path)
  t.teardown(() => second.close())
  await first.close()
  await t.throwsAsync(claim, { instanceOf: StorageError, message: /not reachable/ })
  t.deepEqual(await whenReached(() => lane.get('claim')), Buffer.from('mine'))
  t.deepEqual(calls, ['claim'])
})

slowTest('limit: while a slow store has much to write, further calls of that client wait in their order', async (t) => {
  const path = newPath()
  const { storage, go, asked, calls } = slowStore(1)
  const server = await serveStorage(storage, path)
  t.teardown(() => server.close())
  const lane = await open(t, path)
  const other = await open(t, path)
  const large = lane.set('large', Buffer.alloc(40 * 1024 * 1024))
  const keys = Array.from({ length: 1_000 }, (_, i) => `${i}`)
  const small = keys.map((key) => lane.set(key, Buffer.from(key)))
  await asked
  // Another client does not wait, and meanwhile the first one would have been read.
  for (let i = 0; i < 20; i++) t.is(await other.get('none'), null)
  t.deepEqual(calls, ['large'])
  go()
  await Promise.all([large, ...small])
  t.deepEqual(calls, ['large', ...keys])
})

test('limit: many answers that wait to be read do not stop the client for ever', async (t) => {
  const path = newPath()
  const storage = openMemory()
  const server = await serveStorage(storage, path)
  t.teardown(() => server.close())
  const lane = await open(t, path)
  const value = Buffer.alloc(512 * 1024, 'v')
  await lane.set('key', value)
  const values = await Promise.all(Array.from({ length: 200 }, () => lane.get('key')))
  t.true(values.every((one) => one?.equals(value)))
})

test('a key that is too long is refused, and the next calls are not affected', async (t) => {
  const path = newPath()
  const server = await serveStorage(openMemory(), path)
  t.teardown(() => server.close())
  const lane = await open(t, path)
  const before = lane.set('a', Buffer.from('1'))
  await t.throwsAsync(lane.set('x'.repeat(70_000), Buffer.from('2')), { instanceOf: StorageError, message: /too long/ })
  await before
  t.deepEqual(await lane.getMany(['a', 'b']), [Buffer.from('1'), null])
})
