// A gateway with a fake upstream: the test decides how each request is answered.

import type { Admission } from '../../gateway/clients/admission.ts'
import { Gateway } from '../../gateway/gateway.ts'
import { Writer } from '../../tc-core/base/bytes.ts'
import { DEFAULT_LIMITS, type Limits } from '../../tc-core/base/limits.ts'
import type { TableHomes } from '../../tc-core/homes/table-homes.ts'
import type { LinkRequest, Upstream } from '../../tc-core/link/contract.ts'
import { OUTAGE_WAIT_MS } from '../../tc-core/link/failover-times.ts'
import type { Tracing } from '../../tc-core/telemetry/tracing.ts'
import { writeBody } from '../../tc-core/wire/messages/index.ts'
import { RawClient } from '../client/raw.ts'
import { TestClock } from '../support/clock.ts'
import type { TestContext } from '../support/context.ts'
import { recordingLog } from '../support/log.ts'

export class FakeUpstream implements Upstream {
  downstream = null
  tableHomes: TableHomes | null = null
  serving = true
  readonly requests: (LinkRequest & { body: string })[] = []
  /** Handles a request; by default a begin is answered with the proposed XID. */
  on: (request: LinkRequest) => void = (request) => request.answer(begun(request.proposed))

  request(request: LinkRequest): void {
    this.requests.push(Object.assign(request, { body: request.bytes.toString('hex', request.start, request.end) }))
    if (this.serving) this.on(request)
    else request.refuse('unavailable')
  }

  rmServes(): void {}
  rmDrops(): void {}
  clientGone(): void {}
  openFragments = (): number[] => [0]
  serves = () => this.serving
  exists = (fragment: number): boolean => fragment === 0
}

export function bodyOf(message: { type: number; [field: string]: unknown }): Buffer {
  const w = new Writer()
  writeBody(w, message, { version: 1, shortMsg: false })
  return Buffer.from(w.written)
}

export const begun = (xid: string) => bodyOf({ type: 2, resultCode: 1, xid })

/** A gateway whose time passes only when the test says so. */
export async function start(
  t: TestContext,
  { outageWait = OUTAGE_WAIT_MS, tracing, ...limits }: Partial<Limits & { outageWait: number; tracing: Tracing }> = {},
  drain = 0,
  admission: Admission | null = null
) {
  const clock = new TestClock()
  const upstream = new FakeUpstream()
  const logger = recordingLog()
  const gateway = new Gateway({
    host: '127.0.0.1',
    runtime: clock,
    drain,
    port: 0,
    advertise: '10.1.1.1:8091',
    nearRows: true,
    limits: { ...DEFAULT_LIMITS, ...limits },
    upstream,
    admission,
    outageWait,
    ...(tracing && { tracing }),
    logger
  })
  const { port } = await gateway.listen()
  t.teardown(() => clock.run(gateway.stop(0)))
  const client = async (version = '2.0.0') => {
    const c = await RawClient.connect(port)
    t.teardown(() => c.destroy())
    await c.registerTM(version)
    return c
  }
  return { upstream, gateway, logger, port, client, clock }
}

export const begin = { type: 1, timeout: 60_000, transactionName: 'tx' }
