// Writes the orders of a day into the history of an empty store. A server would need hours, because it limits its rate.
import { setTimeout as sleep } from 'node:timers/promises'
import { systemRuntime } from '../../../tc-core/base/runtime.ts'
import { type Branch, branchOf } from '../../../tc-core/core/model/global-session.ts'
import { Notes } from '../../../tc-core/core/model/notes.ts'
import { FragmentHistory } from '../../../tc-core/history/fragment-history.ts'
import { DEFAULT_HISTORY, HistorySettings } from '../../../tc-core/history/settings.ts'
import { Keys } from '../../../tc-core/replication/keys.ts'
import { openStorage } from '../../../tc-core/storage/open.ts'
import { BranchStatus, BranchType, GlobalStatus } from '../../../tc-core/wire/messages/codes.ts'
import { recordingLog } from '../../support/log.ts'
import { led, session } from './sessions.ts'

const DAY_MS = 86_400_000
const PER_RECORD = 1_000

/** Each order has a label, an AT branch and a TCC branch, and every tenth is rolled back. */
export async function fillHistory(kv: string, orders: number): Promise<void> {
  const storage = await openStorage(kv)
  const rates = { ordinaryPerSecond: orders, notablePerSecond: orders }
  const settings = new HistorySettings({ ...DEFAULT_HISTORY, ...rates, fragments: 1, slow: 2 * DAY_MS })
  const history = new FragmentHistory({ settings, fragment: 0, storage, clock: systemRuntime, logger: recordingLog() })
  const position = { index: 0 }
  const log = { keys: new Keys('default', 0), position, sleep, abandoned: () => false }
  const recorder = history.lead(log, led())
  const start = Date.now() - DAY_MS
  for (let n = 1; n <= orders; n++) {
    const begun = start + Math.floor((n * DAY_MS) / orders)
    const order = session({ n, begun, name: 'POST /orders', labels: `\norder=${n}` })
    const applicationData = JSON.stringify({
      actionContext: { actionName: 'charge', input: { order: n, amount: (n % 9_973) / 100 } }
    })
    const charge = {
      branchId: BigInt(orders + n),
      branchType: BranchType.TCC,
      resourceId: 'charge',
      lockKey: '',
      applicationData
    }
    order.add(branchOf({ ...order.branches[0]!, ...charge }, BranchStatus.PhaseOne_Done, { intern: (text) => text }))
    for (const branch of order.branches)
      Object.assign(branch, { since: 1 + (n % 7), until: 20 + (n % 31), took: n % 5 })
    const cause = { kind: 'requested', ...(n % 10 === 1 && { reason: 'CARD_DECLINED in payment' }) } as const
    order.notes = Object.assign(new Notes<Branch>(), { cause, decidedAt: begun + 10 })
    history.ended(order, cause.reason ? GlobalStatus.Rollbacked : GlobalStatus.Committed, 0)
    if (n % PER_RECORD !== 0 && n < orders) continue
    recorder.appended(++position.index, true)
    while (!(await recorder.saved(position.index)));
  }
  log.abandoned = () => true
  await storage.close()
}
