// kv-check: a good store passes and is left unchanged, and for a bad one the output says which promise it breaks.

import test from 'ava'
import { kvCheck } from '../../../plugin/commands/kv-check.ts'
import type { Lane, Storage } from '../../../tc-core/storage/common/port.ts'
import { StorageError } from '../../../tc-core/storage/common/port.ts'
import { CHECKS } from '../../../tc-core/storage/conformance.ts'
import { MemoryData, openMemory } from '../../../tc-core/storage/memory.ts'
import { openStorage } from '../../../tc-core/storage/open.ts'
import { openRedis } from '../../../tc-core/storage/redis/redis.ts'
import { temporaryDirectory } from '../../support/directory.ts'
import { longTest } from '../../support/long-test.ts'
import { storeWith } from '../../support/profile.ts'
import { slowTest } from '../../support/slow-test.ts'
import { PATIENT, start } from '../../tc-core/storage/redis/harness.ts'

const MEASURE_MS = 30

async function checked(url: string, open?: () => Promise<Storage>) {
  const lines: string[] = []
  const good = await kvCheck(url, (line) => lines.push(line), open, MEASURE_MS)
  const text = lines.join('\n')
  return { good, text, failed: lines.filter((line) => line.startsWith('FAILED')) }
}

/** Stores over one map, with lanes that break a promise. */
function broken(data: MemoryData, change: (lane: Lane) => Partial<Lane>, more: Partial<Storage> = {}) {
  return async (): Promise<Storage> => {
    const storage = openMemory(data)
    return {
      ...storage,
      ...more,
      lane: (name) => {
        const lane = storage.lane(name)
        const whole: Lane = {
          setIfAbsent: (k, v, after) => lane.setIfAbsent(k, v, after),
          get: (k) => lane.get(k),
          getMany: (ks) => lane.getMany(ks),
          set: (k, v) => lane.set(k, v),
          delete: (ks) => lane.delete(ks)
        }
        return { ...whole, ...change(whole) }
      }
    }
  }
}

test('memory: every promise is kept, and the output says that nothing is stored', async (t) => {
  const { good, text } = await checked('memory:')
  t.true(good)
  t.is(text.match(/^ok {6}/gm)?.length, CHECKS.length)
  t.regex(text, /^\d+ appends\/s of 2 KiB in 1 lane: half within [\d.]+ ms, 99 % within [\d.]+ ms$/m)
  t.regex(text, /^\d+ appends\/s of 2 KiB in 8 lanes/m)
  t.regex(text, /keeps nothing/)
  t.regex(text, /Reads are linearizable/)
})

longTest('sqlite: every promise is kept, every connection is closed, and no data is left', async (t) => {
  const url = `sqlite:${temporaryDirectory(t)}`
  const named = new Set<string>()
  let open = 0
  const { good, text } = await checked(url, async () => {
    open++
    const storage = await openStorage(url)
    const remembering = (lane: Lane): Lane => ({
      setIfAbsent(k, v, after) {
        named.add(k)
        return lane.setIfAbsent(k, v, after)
      },
      get: (k) => lane.get(k),
      getMany: (ks) => lane.getMany(ks),
      set(k, v) {
        named.add(k)
        return lane.set(k, v)
      },
      delete: (ks) => lane.delete(ks)
    })
    const close = () => {
      open--
      return storage.close()
    }
    return { ...storage, lane: (name) => remembering(storage.lane(name)), close }
  })
  t.true(good)
  t.regex(text, /This check cannot tell/)
  t.is(open, 0)
  t.true(named.size > 100)
  const storage = await openStorage(url)
  const values = await storage.lane('0').getMany([...named])
  await storage.close()
  t.true(values.every((value) => value === null))
})

test('a store that overwrites is not safe, and the output says which promise is broken and why it matters', async (t) => {
  const overwrites = broken(new MemoryData(), (lane) => ({
    setIfAbsent: async (k, v) => {
      await lane.set(k, v)
      return true
    }
  }))
  const { good, failed, text } = await checked('memory:', overwrites)
  t.false(good)
  t.regex(failed[0]!, /^FAILED {2}set-if-absent writes once: the second write was accepted/)
  t.regex(failed[0]!, /exactly one writer/)
  t.true(failed.length < CHECKS.length)
  t.regex(text, new RegExp(`NOT SAFE: \\d of ${CHECKS.length} promises are broken`))
})

test('a store that fails is reported differently from one that lies, is not measured, and cannot be cleaned up', async (t) => {
  const fail = async () => {
    throw new StorageError('the disk is full')
  }
  const { good, failed, text } = await checked(
    'memory:',
    broken(new MemoryData(), () => ({ setIfAbsent: fail, delete: fail }))
  )
  t.false(good)
  t.deepEqual(failed, [])
  t.regex(text, /^UNKNOWN .*the store failed: the disk is full.*^Could not check/ms)
  t.notRegex(text, /NOT SAFE/)
  t.regex(text, /could not be measured: the disk is full/)
  t.regex(text, /could not be deleted/)
})

slowTest('stale reads are reported with their consequences, and break no promise by themselves', async (t) => {
  const { good, text } = await checked(
    'memory:',
    broken(new MemoryData(), () => ({}), storeWith())
  )
  t.true(good)
  t.regex(text, /Reads may be stale/)
})

test('keys of a store in use are not changed', async (t) => {
  const data = new MemoryData()
  data.values.set('{default:0}:hint', Buffer.from('mine'))
  await checked(
    'memory:',
    broken(data, () => ({}))
  )
  t.deepEqual([...data.values.keys()], ['{default:0}:hint'])
})

test('a store that cannot be opened rejects', async (t) => {
  await t.throwsAsync(
    kvCheck('nothing:', () => {}),
    { code: 'SEATA_STORE_OPEN_FAILED' }
  )
})

test('replies in the order in which calls finish are named', async (t) => {
  const losersFirst = broken(new MemoryData(), (lane) => {
    let pipeline: Promise<boolean>[] = []
    return {
      async setIfAbsent(k, v, after) {
        const calls = pipeline
        const place = calls.push(lane.setIfAbsent(k, v, after)) - 1
        await undefined
        pipeline = []
        return (await Promise.all(calls)).sort()[place]!
      }
    }
  })
  const { good, failed } = await checked('memory:', losersFirst)
  t.false(good)
  t.regex(
    failed.join(),
    /^FAILED {2}each of many pipelined .* out of order: 8 losing writes were told that they had won/
  )
})

test('a reply of the wrong kind breaks a promise, and is no reason to try again', async (t) => {
  const get = () => Promise.reject(new StorageError('the answer to GET cannot be understood: 1', { kind: 'replies' }))
  const { text } = await checked(
    'memory:',
    broken(new MemoryData(), () => ({ get }))
  )
  t.regex(text, /^FAILED .*out of order.*^NOT SAFE/ms)
})

for (const [command, line] of [
  ['SETNX', "-ERR unknown command 'SETNX'"],
  ['DEL', "-NOPERM User u has no permissions to run the 'del' command"]
])
  slowTest(`a store without ${command} is not usable, and that is no reason to try again`, async (t) => {
    const store = await start(t)
    store.fault = ({ name }) => (name === command ? { line: line! } : null)
    const url = `redis://${store.hosts}`
    const { good, text } = await checked(url, () => openRedis(url, PATIENT))
    t.false(good)
    t.regex(
      text,
      new RegExp(`\nNOT USABLE: the store lacks or does not allow ${command}, which the coordinator needs.$`)
    )
    t.notRegex(text, /try again/i)
  })
