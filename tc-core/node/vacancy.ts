// Keeps a server that has failed the check of durability from taking the store from one that serves. A server without
// peers otherwise takes the lead at its start, and then neither would begin a transaction.
import { toolLog } from '../backup/stored-state.ts'
import type { Logger } from '../base/logger.ts'
import { type Clock, systemRuntime } from '../base/runtime.ts'
import { ClusterLog } from '../cluster/metadata/cluster-log.ts'
import { othersIn } from '../cluster/metadata/local-workers.ts'
import type { LogContext, Machine } from '../replication/context.ts'
import { catchUp } from '../replication/follow.ts'
import { Keys } from '../replication/keys.ts'
import { DEAD_AFTER_MS, probe } from '../replication/liveness-probe.ts'
import { decodeRecord } from '../replication/record.ts'
import { readAll } from '../replication/slot.ts'
import type { Storage } from '../storage/common/port.ts'

const ASK_MS = 500
const NO_STATE: Machine = { apply: () => {}, load: () => ({ take: () => {}, end: () => {} }) }

export const LEFT_TO_OTHER =
  'another process leads this store, and keeps it until this one passes the check of durability'

export interface VacancyOptions {
  readonly cluster: string
  readonly logger: Logger
  readonly signal?: AbortSignal | undefined
  /** Is called at the first sign of life of another process. */
  readonly onOther?: (() => void) | undefined
  /** Ends the wait early if it resolves with true. */
  readonly isOver?: (() => Promise<boolean>) | undefined
}

/**
 * Resolves when the store has passed the check, or no other process leads it. In that case this one finishes the open
 * transactions.
 */
export async function untilVacant(
  storage: Storage,
  { cluster, logger, signal, onOther, isOver }: VacancyOptions,
  clock: Pick<Clock, 'steady' | 'sleep'> = systemRuntime
): Promise<void> {
  const keys = new Keys(cluster, 0)
  const lane = storage.lane('0')
  const isUsed = async () => (await lane.getMany([keys.entry(1), keys.manifest(1)])).some(Boolean)
  let question: number | null = null
  let [signAt, hasOther] = [clock.steady(), false]
  for (; storage.whyNotDurable && !signal?.aborted; await clock.sleep(ASK_MS)) {
    try {
      if (question === null && !(await isUsed())) return
      if (await isOver?.()) return
      const asked = await probe(lane, keys.alive)
      if (asked !== question) signAt = clock.steady()
      else if (clock.steady() - signAt >= DEAD_AFTER_MS) return
      if (asked !== (question ?? asked) && !hasOther) {
        hasOther = true
        logger.warn({}, LEFT_TO_OTHER)
        onOther?.()
      }
      question = asked
    } catch {
      // While the store fails, no process can show a sign of life.
      signAt = clock.steady()
    }
  }
}

/**
 * Like `untilVacant`, for a peer or a node. It waits only while the store's leader is no member of the cluster, and so
 * is a server without peers. Such a server cannot pass its begins on to another leader, so it must keep the lead.
 * Members can, so this process may lead beside them, and then serves their begins.
 */
export function untilNodeMayJoin(storage: Storage, node: string, options: VacancyOptions): Promise<void> {
  const { cluster, signal } = options
  const access = { storage, sleep: systemRuntime.sleep, onTrouble: () => {}, abandoned: () => signal?.aborted === true }
  const log = new ClusterLog({
    ...access,
    lane: storage.lane('meta'),
    cluster,
    node,
    writer: systemRuntime.id(),
    now: systemRuntime.steady
  })
  const fragment = toolLog({ ...access, lane: storage.lane('0'), keys: new Keys(cluster, 0) }, NO_STATE)
  const isLedByMember = async () => {
    await log.readOn()
    // Only nodes can use several stores.
    if (log.state.stores.count > 1) return true
    const members = othersIn(log.state)
    if (members.length === 0) return false
    // The list alone proves nothing, because members that have crashed stay on it.
    const leader = await lastLeaderOf(fragment)
    return leader === null || members.includes(leader)
  }
  // If a log cannot be understood, a later step of the start reads it too, and reports why.
  return untilVacant(storage, { ...options, isOver: () => isLedByMember().catch(() => true) })
}

/** The name of the process that has taken the lead last; null if the log does not tell. */
async function lastLeaderOf(log: LogContext): Promise<string | null> {
  await catchUp(log)
  const lead = log.position.terms.find(({ term }) => term === log.position.term)
  if (!lead) return null
  const key = log.keys.entry(lead.index)
  const [bytes] = await readAll(log, [key])
  return bytes ? decodeRecord(bytes, lead.index, key).node : null
}
