// Measures what the history costs: transactions with one branch run in this process, in turns without a history, with one that records nothing, and with one
// that records everything. Prints CPU times, which depend less on other work on the machine than the throughput.

import type { HistoryOptions } from '../../../tc-core/history/settings.ts'
import { openMemory } from '../../../tc-core/storage/memory.ts'
import { GlobalStatus } from '../../../tc-core/wire/messages/codes.ts'
import { type Message, NodeHarness } from '../../support/coordinator.ts'

const CALLERS = 256
const COUNT = 20_000
const ROUNDS = Number(process.argv[2] ?? 6)
const limits = { days: 30, bytes: 128 * 1024 * 1024 }
const CASES: Readonly<Record<string, Omit<HistoryOptions, 'fragments'> | undefined>> = {
  none: undefined,
  skips: { ...limits, ordinaryPerSecond: 0 },
  records: { ...limits, ordinaryPerSecond: 1e9 }
}

/** CPU time of a transaction (µs): of all threads, and of the one that serves clients. */
async function run(history: Omit<HistoryOptions, 'fragments'> | undefined): Promise<readonly [number, number]> {
  const harness = new NodeHarness({ storage: openMemory(), history })
  const { node } = harness
  node.downstream = {
    call: (_call, done) => void setImmediate(() => done(5)),
    applicationsOffering: () => [],
    servingChanged: () => {},
    fragmentsChanged: () => {}
  }
  await node.start()
  let left = COUNT
  const transaction = async (n: number) => {
    const xid = await harness.begin()
    const branch = { branchType: 0, resourceId: 'jdbc:mysql://127.0.0.1:3306/orders', lockKey: `orders:${n}` }
    await harness.request({ type: 11, xid, applicationData: '{"autoCommit":false}', ...branch })
    const { globalStatus } = (await harness.request({ type: 7, xid, extraData: '' })) as Message
    if (globalStatus !== GlobalStatus.Committed) throw new Error(`status ${globalStatus}`)
  }
  const caller = async () => {
    while (left > 0) await transaction(left--)
  }
  const sum = ({ user, system }: NodeJS.CpuUsage) => (user + system) / COUNT
  const [all, own] = [process.cpuUsage(), process.threadCpuUsage()]
  await Promise.all(Array.from({ length: CALLERS }, caller))
  // The history writes what it still has.
  await node.stop(10_000)
  return [sum(process.cpuUsage(all)), sum(process.threadCpuUsage(own))]
}

const results = new Map<string, (readonly [number, number])[]>(Object.keys(CASES).map((name) => [name, []]))
for (let round = 0; round <= ROUNDS; round++) {
  for (const [name, history] of Object.entries(CASES)) {
    const used = await run(history)
    // The first round warms up.
    if (round > 0) results.get(name)!.push(used)
  }
}
for (const [name, used] of results) {
  const median = (of: 0 | 1) =>
    used
      .map((pair) => pair[of])
      .sort((a, b) => a - b)
      [used.length >> 1]!.toFixed(2)
  console.log(`${name.padEnd(8)} ${median(0)} µs of CPU a transaction, ${median(1)} µs of it in the main thread`)
}
