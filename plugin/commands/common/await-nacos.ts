// Lets a server wait for its settings in Nacos, so that the processes of a site can be started in any order.
import { setTimeout as sleep } from 'node:timers/promises'
import { backoff } from '../../../tc-core/base/timing.ts'
import { NACOS_FAILED } from '../../config/seata/sources.ts'
import { logTo, WARN } from '../../system/log-stream.ts'

const FIRST_PAUSE_MS = 500
const MAX_PAUSE_MS = 5_000

/** Returns the function that logs a failed attempt, and pauses before the next one. */
export function awaitingNacos(): (outage: string) => Promise<void> {
  let failures = 0
  return async (reason) => {
    // There is no logger yet, because its options are among the settings.
    const msg = `${NACOS_FAILED}: retrying. To start without Nacos, set --kv`
    logTo(process.stderr).write(`${JSON.stringify({ level: WARN, time: Date.now(), reason, msg })}\n`)
    await sleep(backoff(++failures, FIRST_PAUSE_MS, MAX_PAUSE_MS))
  }
}
