// Backup and restore wait for each call to the store: whichever one is slow, no later step overtakes it.
import { Keys } from '../../../tc-core/replication/keys.ts'
import { encodeRecord, RecordKind } from '../../../tc-core/replication/record.ts'
import { MemoryData, openMemory } from '../../../tc-core/storage/memory.ts'
import { slowTest } from '../../support/slow-test.ts'
import { controlled } from '../../support/storage.ts'
import { VirtualCluster } from '../cluster/virtual-cluster.ts'
import { backupOf, restoreTo } from './virtual-backup.ts'

const RULES = { fragments: 2 }
const HEAD = new Keys('test', 'meta').entry(1)

/** Stores of which only one call takes time: that with a number, or the first with a key. */
class Slow {
  calls = 0
  /** The slow call, while it waits. */
  waiting: string | undefined
  /** The slow call, if the write that ends a restore has overtaken it. */
  overtaken: string | undefined
  #which: number | string | undefined
  readonly #sleep: () => Promise<unknown>

  constructor(cluster: VirtualCluster, which: number | string) {
    this.#which = which
    this.#sleep = () => cluster.machine('10.0.9.2').sleep(50)
  }

  over(data: MemoryData) {
    return controlled(data, {
      before: async (kind, key) => {
        if (kind === 'set' && key === HEAD) this.overtaken = this.waiting
        if (this.calls++ !== this.#which && key !== this.#which) return
        this.#which = undefined
        this.waiting = `${kind} ${key}`
        await this.#sleep()
        this.waiting = undefined
      }
    })
  }
}

async function withOpenTransaction(...further: MemoryData[]): Promise<VirtualCluster> {
  const source = new VirtualCluster(RULES)
  const node = await source.node(1, { stores: further.map((data) => openMemory(data)) })
  await source.advance(3_000)
  await (await source.gatewayTo([1])).client.begin()
  node.kill()
  return source
}

const keysIn = ({ values }: MemoryData) => [...values.keys()].sort()

slowTest('a backup is complete, whichever read is slow', async (t) => {
  const source = await withOpenTransaction()
  let expected: string[] | undefined
  for (let number = -1, calls = 0; number < calls; number++) {
    const [slow, target] = [new Slow(source, number), new VirtualCluster(RULES)]
    const path = await backupOf(t, source, { first: slow.over(source.data) })
    t.is(slow.waiting, undefined)
    await restoreTo(target, path)
    t.deepEqual(keysIn(target.data), (expected ??= keysIn(target.data)), `call ${number}`)
    calls = slow.calls
  }
})

slowTest('a restored store opens only when it has all data and its hold, whichever call is slow', async (t) => {
  const second = new MemoryData()
  const path = await backupOf(t, await withOpenTransaction(second), { further: async () => [openMemory(second)] })
  let expected: string[] | undefined
  for (let number = -1, calls = 0; number < calls; number++) {
    const target = new VirtualCluster(RULES)
    const slow = new Slow(target, number)
    await restoreTo(target, path, {
      first: slow.over(target.data),
      further: [slow.over(new MemoryData())],
      isPlannedMove: false
    })
    t.deepEqual([slow.overtaken, slow.waiting], [undefined, undefined])
    t.deepEqual(keysIn(target.data), (expected ??= keysIn(target.data)), `call ${number}`)
    calls = slow.calls
  }
})

slowTest('a restore of several batches waits for a slow write of the first', async (t) => {
  const [source, target, keys] = [await withOpenTransaction(), new VirtualCluster(RULES), new Keys('test', 'groups')]
  const record = { kind: RecordKind.Data, term: 1, writer: 1n, node: 'n', payload: Buffer.of(1) }
  for (let index = 1; index <= 1_100; index++)
    source.data.values.set(keys.entry(index), encodeRecord({ ...record, index }))
  const slow = new Slow(target, keys.entry(2))
  await restoreTo(target, await backupOf(t, source), { first: slow.over(target.data) })
  t.deepEqual([slow.overtaken, target.data.values.has(keys.entry(2))], [undefined, true])
})
