// Measures the CPU time that counting adds to a transaction with two branches, at 20,000 a second with ten names.
// It includes the writes, to a store in memory. `npm run bench:gate -- --traces` measures a whole process.
import { systemRuntime } from '../../../tc-core/base/runtime.ts'
import { LeaderCounts } from '../../../tc-core/history/counts/leader-counts.ts'
import { DEFAULT_HISTORY, HistorySettings } from '../../../tc-core/history/settings.ts'
import { Keys } from '../../../tc-core/replication/keys.ts'
import { openMemory } from '../../../tc-core/storage/memory.ts'
import { CountedNames } from '../../../tc-core/telemetry/counted-names.ts'
import { GlobalStatus } from '../../../tc-core/wire/messages/codes.ts'
import { session } from './sessions.ts'

/** Those of three seconds, after which a leader writes. */
const PER_WRITE = 60_000
const WRITES = 200

let now = Date.now()
const clock = { ...systemRuntime, now: () => now }
const log = { keys: new Keys('cost', 0), position: { index: 0 }, sleep: () => clock.sleep(1), abandoned: () => false }
const historySettings = HistorySettings.of({ ...DEFAULT_HISTORY, fragments: 1 })
const counts = new LeaderCounts(new CountedNames(), log, {
  historySettings,
  fragment: 0,
  inherited: 0,
  storage: openMemory(),
  clock,
  logger: console
})
const sessions = Array.from({ length: 1_000 }, (_, n) => session({ n, begun: now }))
for (const one of sessions) one.branches = [...one.branches, ...one.branches]

const start = process.cpuUsage()
for (let write = 0; write < WRITES; write++) {
  now += 3_000
  for (const one of sessions) Object.assign(one, { beginTime: now - Math.round(500 ** Math.random()) })
  for (let i = 0; i < PER_WRITE; i++) counts.ended(sessions[i % sessions.length]!, GlobalStatus.Committed)
  counts.appended(++log.position.index, true)
  await clock.sleep(20)
}
const { user, system } = process.cpuUsage(start)
console.log(`${((user + system) / WRITES / PER_WRITE).toFixed(2)} µs of CPU a transaction`)
