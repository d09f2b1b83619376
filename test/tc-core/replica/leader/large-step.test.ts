// A step with more effects than fit into a record, on a store that refuses large values, as etcd does.
import { DEFAULT_LIMITS, SIZES } from '../../../../tc-core/base/limits.ts'
import { DEFAULT_SETTINGS } from '../../../../tc-core/core/step/settings.ts'
import { type Storage, StorageError } from '../../../../tc-core/storage/common/port.ts'
import { MemoryData as Data, type MemoryData, openMemory } from '../../../../tc-core/storage/memory.ts'
import { BranchStatus, BranchType, GlobalStatus } from '../../../../tc-core/wire/messages/codes.ts'
import { TestClock } from '../../../support/clock.ts'
import { type Message, NodeHarness } from '../../../support/coordinator.ts'
import { eventually } from '../../../support/eventually.ts'
import { slowTest } from '../../../support/slow-test.ts'

function strict(data: MemoryData, refused: number[]): Storage {
  const storage = openMemory(data)
  return {
    ...storage,
    lane: (name) => {
      const lane = storage.lane(name)
      const fitting = (value: Uint8Array) => {
        if (value.length <= SIZES.value) return value
        refused.push(value.length)
        throw new StorageError(`a value of ${value.length} bytes is too large`)
      }
      return {
        get: lane.get.bind(lane),
        getMany: lane.getMany.bind(lane),
        delete: lane.delete.bind(lane),
        set: async (key, value) => lane.set(key, fitting(value)),
        setIfAbsent: async (key, value) => lane.setIfAbsent(key, fitting(value))
      }
    }
  }
}

slowTest(
  'a rollback of thousands of branches exceeds the limit of the store, is completed, and is known to the next leader',
  async (t) => {
    const data = new Data()
    const refused: number[] = []
    const storage = strict(data, refused)
    const branches = 24_000
    const settings = { ...DEFAULT_SETTINGS, limits: { ...DEFAULT_LIMITS, maxBranches: branches } }
    // On real time, a busy machine would answer that the rollback goes on.
    const runtime = TestClock.automatic(5)
    const h = new NodeHarness({ storage, settings, runtime })
    t.teardown(() => h.node.stop(0))
    await h.node.start()
    const long = `${'h'.repeat(57)}:8091:1`
    const { xid } = (await h.request({ type: 1, timeout: 600_000, transactionName: 'tx' }, { xid: long })) as Message
    const branch = { xid, resourceId: 'r', applicationData: '' }
    await Promise.all(
      Array.from({ length: branches }, async () => {
        const added = await h.request({ type: 11, ...branch, branchType: BranchType.TCC, lockKey: '' })
        const { branchId } = added as Message
        await h.request({ type: 13, ...branch, branchId, branchStatus: BranchStatus.PhaseOne_Failed, branchType: 0 })
      })
    )
    const answer = (await h.request({ type: 9, xid, extraData: '' })) as Message
    t.is(answer.globalStatus, GlobalStatus.Rollbacked)
    t.deepEqual(refused, [])
    await h.begin()
    await h.node.stop(1000)
    const next = new NodeHarness({ storage, settings, runtime })
    t.teardown(() => next.node.stop(0))
    await next.node.start()
    await eventually(() => next.node.health.ok)
    t.is(next.node.health.fragments[0]!.transactions, 1)
  }
)
