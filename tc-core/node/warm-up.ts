// Warms up V8 before a node joins. The first dozen transactions of a process take as much CPU time as the next
// thousand, because nothing is compiled yet, and clients of a fragment that was just transferred here would wait for
// that. So the first transactions run on a temporary coordinator in memory.

import type { Logger } from '../base/logger.ts'
import type { AnyMessage, MessageOf } from '../base/schema.ts'
import { ask } from '../link/own-requests.ts'
import { NodeMetrics } from '../replica/common/metrics.ts'
import { openMemory } from '../storage/memory.ts'
import { BranchStatus, BranchType } from '../wire/messages/codes.ts'
import {
  BranchRegister,
  GlobalBegin,
  type GlobalBeginResult,
  GlobalCommit,
  GlobalRollback,
  GlobalStatus
} from '../wire/messages/index.ts'
import { EPOCH_MS, transactionId } from '../wire/xid.ts'
import { SingleNode } from './single-node.ts'

/**
 * Concurrent transactions, and number of rounds. More than some hundred transactions bring little. It takes about 70 ms
 * of CPU time.
 */
const TOGETHER = 16
const ROUNDS = 24
const STOP_MS = 1_000

const NAME = 'warm-up'

/** Resolves with the number of answered requests. */
export async function warmUp(logger: Logger): Promise<number> {
  const node = new SingleNode({
    cluster: NAME,
    name: NAME,
    fragments: 1,
    storage: openMemory(),
    metrics: new NodeMetrics(),
    logger: {
      debug: () => {},
      info: () => {},
      warn: (fields, text) => logger.warn(fields, text),
      error: (fields, text) => logger.error(fields, text)
    }
  })
  node.downstream = {
    call: (_call, done) => void setImmediate(() => done(BranchStatus.PhaseTwo_Committed)),
    applicationsOffering: () => [],
    servingChanged: () => {},
    fragmentsChanged: () => {}
  }
  await node.start()
  let requests = 0
  const send = async (message: AnyMessage & Record<string, unknown>): Promise<AnyMessage> => {
    const proposed = `127.0.0.1:8091:${transactionId(0, EPOCH_MS + ++requests, 0)}`
    const answer = await ask(node, message, { fragment: 0, proposed, idempotencyKey: BigInt(requests) })
    if (typeof answer === 'string') throw new Error(answer)
    return answer
  }
  for (let round = 0; round < ROUNDS; round++) {
    await Promise.all(Array.from({ length: TOGETHER }, (_, i) => transaction(send, round * TOGETHER + i)))
  }
  await node.stop(STOP_MS)
  return requests
}

async function transaction(
  send: (message: AnyMessage & Record<string, unknown>) => Promise<AnyMessage>,
  n: number
): Promise<void> {
  const begun = await send({ type: GlobalBegin.code, timeout: 60_000, transactionName: NAME })
  const { xid } = begun as MessageOf<typeof GlobalBeginResult>
  const [branchType, lockKey] = n % 2 === 0 ? [BranchType.AT, `${NAME}:${n}`] : [BranchType.TCC, '']
  await send({ type: BranchRegister.code, xid, branchType, resourceId: NAME, lockKey, applicationData: '{}' })
  await send({ type: (n % 8 === 0 ? GlobalRollback : GlobalCommit).code, xid, extraData: '' })
  if (n % 8 === 0) await send({ type: GlobalStatus.code, xid, extraData: '' })
}
