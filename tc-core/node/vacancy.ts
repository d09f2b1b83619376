// Keeps a server that has failed the check of durability from taking the store from one that serves. A server without
// peers otherwise takes the lead at its start, and then neither would begin a transaction.
import type { Logger } from '../base/logger.ts'
import { type Clock, systemRuntime } from '../base/runtime.ts'
import { ClusterLog } from '../cluster/metadata/cluster-log.ts'
import { othersIn } from '../cluster/metadata/local-workers.ts'
import { Keys } from '../replication/keys.ts'
import { DEAD_AFTER_MS, probe } from '../replication/liveness-probe.ts'
import type { Storage } from '../storage/common/port.ts'

const ASK_MS = 500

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
 * The same for a peer, which waits only while the store has no other peers. Among those it may lead, because it then
 * serves their begins. A server without peers cannot pass its begins on.
 */
export function untilPeerMayJoin(storage: Storage, node: string, options: VacancyOptions): Promise<void> {
  const log = new ClusterLog({
    lane: storage.lane('meta'),
    storage,
    cluster: options.cluster,
    node,
    writer: systemRuntime.id(),
    now: systemRuntime.steady,
    sleep: systemRuntime.sleep,
    onTrouble: () => {},
    abandoned: () => options.signal?.aborted === true
  })
  // If the log cannot be understood, the next step of the start reads it too, and reports why.
  const isOver = () =>
    log.readOn().then(
      () => othersIn(log.state).length > 0,
      () => true
    )
  return untilVacant(storage, { ...options, isOver })
}
