// Coordinators with a small heap, filled until they refuse more.
import { setTimeout as sleep } from 'node:timers/promises'
import type { ExecutionContext } from 'ava'
import { BranchStatus } from '../../tc-core/wire/messages/codes.ts'
import type { SeataClient } from '../client/client.ts'
import { eventually } from '../support/eventually.ts'
import { connect, ServerProcess } from '../support/processes.ts'
import { KINDS, type Kind } from './kinds.ts'

export const PATIENCE_MS = 600_000
const POLL_MS = 500
/** One connection may not register many more. */
const RESOURCES_PER_RM = 5_000
const CALLERS = 100
/** Less than the hour by which the clock jumps. */
const TIMEOUT_MS = 3_000_000
const CLOCK = new URL('../support/hours-ahead.ts', import.meta.url)

export interface Capped {
  readonly server: ServerProcess
  readonly port: number
  readonly httpPort: number
}

export async function startCapped(
  t: ExecutionContext,
  kv: string,
  heapMiB: number,
  hoursAhead = 0,
  checkout?: string
): Promise<Capped> {
  const args = ['start', '--port', '0', '--http-port', '0', '--kv', kv, '--log-level', 'error']
  // Retries of all transactions every second would only take time.
  args.push('--retry-period', '5000')
  const env = {
    NODE_OPTIONS: `--max-old-space-size=${heapMiB} --import ${CLOCK}`,
    TEST_HOURS_AHEAD: String(hoursAhead)
  }
  const server = new ServerProcess(t, args, env, undefined, checkout)
  return { server, ...(await server.ready()) }
}

export async function application(t: ExecutionContext, port: number): Promise<SeataClient> {
  const client = await connect(t, { port, timeoutMs: PATIENCE_MS })
  await client.registerTM()
  await client.registerRM('db')
  return client
}

/** Begins transactions of a kind until memory is full. Resolves with their XIDs. */
export async function fillUp(client: SeataClient, kind: Kind): Promise<string[]> {
  const xids: string[] = []
  let isFull = false
  const caller = async () => {
    while (!isFull) {
      const { xid, msg } = await client.begin('pay', TIMEOUT_MS)
      isFull ||= /memory/.test(msg)
      if (!xid) continue
      for (const { resourceId, branchType, lockKey, applicationData } of KINDS[kind](xids.push(xid)))
        await client.register(xid, resourceId, branchType, lockKey, applicationData)
    }
  }
  await Promise.all(Array.from({ length: CALLERS }, caller))
  return xids
}

/** Waits until a series of the metrics has a value that fits. Rejects if the coordinator ends. */
function untilMetric({ server, httpPort }: Capped, series: string, fits: (value: number) => boolean): Promise<void> {
  const look = async () => {
    const { exitCode, signalCode } = server.child
    if (exitCode !== null || signalCode !== null) throw new Error(`it has ended: ${server.stderr}`)
    // Asking without a pause would slow down what is waited for.
    await sleep(POLL_MS)
    const response = await fetch(`http://127.0.0.1:${httpPort}/metrics`).catch(() => null)
    const line = (await response?.text())?.split('\n').find((line) => line.startsWith(series))
    return line !== undefined && fits(Number(line.split(' ').at(-1)))
  }
  return eventually(look, series, PATIENCE_MS)
}

/** Waits until this many rollbacks have found no RM. Timeouts are due before any retry, so they come first. */
export function untilFailedCalls(capped: Capped, calls: number): Promise<void> {
  return untilMetric(
    capped,
    'seata_gateway_rm_calls_total{kind="rollback",outcome="not-connected"}',
    (value) => value >= calls
  )
}

/** Connects the RM, and waits until it has rolled back everything. Resolves with the number of transactions that it was called for. */
export async function rollBackAll(t: ExecutionContext, capped: Capped, kind: Kind, count: number): Promise<number> {
  const called = new Set<string>()
  const branches = Array.from({ length: count }, (_, i) => KINDS[kind](i + 1)).flat()
  const resources = [...new Set(branches.map(({ resourceId }) => resourceId))]
  for (let at = 0; at < resources.length; at += RESOURCES_PER_RM) {
    const rm = await connect(t, { port: capped.port, timeoutMs: PATIENCE_MS })
    rm.onBranch = ({ xid }) => {
      called.add(xid)
      return BranchStatus.PhaseTwo_Rollbacked
    }
    await rm.registerRM(...resources.slice(at, at + RESOURCES_PER_RM))
  }
  await untilMetric(capped, 'seata_fragment_transactions', (value) => value === 0)
  return called.size
}
