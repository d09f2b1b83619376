// Backup and restore wait for each call to the store: whichever one is slow, no later step overtakes it.
import { Keys } from '../../../tc-core/replication/keys.ts'
import type { MemoryData } from '../../../tc-core/storage/memory.ts'
import { slowTest } from '../../support/slow-test.ts'
import { controlled } from '../../support/storage.ts'
import { VirtualCluster } from '../cluster/virtual-cluster.ts'
import { backupOf, restoreTo } from './virtual-backup.ts'

const RULES = { fragments: 2 }
const HEAD = new Keys('test', 'meta').entry(1)

/** Stores of which only the call with this number takes time. */
class Slow {
  calls = 0
  /** The slow call, while it waits. */
  waiting: string | undefined
  /** The slow call, if the write that ends a restore has overtaken it. */
  overtaken: string | undefined
  readonly #number: number
  readonly #sleep: () => Promise<unknown>

  constructor(cluster: VirtualCluster, number: number) {
    this.#number = number
    this.#sleep = () => cluster.machine('10.0.9.2').sleep(50)
  }

  over(data: MemoryData) {
    return controlled(data, {
      before: async (kind, key) => {
        if (kind === 'set' && key === HEAD) this.overtaken = this.waiting
        if (this.calls++ !== this.#number) return
        this.waiting = `${kind} ${key}`
        await this.#sleep()
        this.waiting = undefined
      }
    })
  }
}

async function withOpenTransaction(): Promise<VirtualCluster> {
  const source = new VirtualCluster(RULES)
  const node = await source.node(1)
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
  const path = await backupOf(t, await withOpenTransaction())
  let expected: string[] | undefined
  for (let number = -1, calls = 0; number < calls; number++) {
    const target = new VirtualCluster(RULES)
    const slow = new Slow(target, number)
    await restoreTo(target, path, { first: slow.over(target.data), isPlannedMove: false })
    t.deepEqual([slow.overtaken, slow.waiting], [undefined, undefined])
    t.deepEqual(keysIn(target.data), (expected ??= keysIn(target.data)), `call ${number}`)
    calls = slow.calls
  }
})
