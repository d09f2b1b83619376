// The gateway's metrics: requests by type and outcome, retries, parked requests, bytes and frames.
import { type AnswerCode, ERRORS, type ExceptionName } from '../../tc-core/base/errors.ts'
import { REFUSALS, type Refusal } from '../../tc-core/link/contract.ts'
import {
  Counters,
  counter,
  type Family,
  gauge,
  Histogram,
  histogram,
  SECONDS
} from '../../tc-core/telemetry/metrics.ts'
import type { Failure } from '../../tc-core/wire/failure.ts'
import { GlobalBegin, messages } from '../../tc-core/wire/messages/index.ts'

/** A family with one sample, without labels. */
function single(kind: typeof gauge, name: string, help: string, value: () => number): Family {
  return kind(name, help, () => [{ labels: {}, value: value() }])
}

/** Only for gateways of a cluster. */
export function routeFamily(corrected: () => number): Family {
  const help = 'Wrong routes that the periodic check has corrected.'
  return single(counter, 'seata_gateway_routes_corrected_total', help, corrected)
}

/** Traffic on the connections of clients. */
export interface Traffic {
  bytesIn: number
  bytesOut: number
  framesIn: number
}

/** Requests of one type. */
class Requests {
  readonly name: string
  ok = 0
  failed = 0
  readonly seconds = new Histogram(SECONDS)

  constructor(name: string) {
    this.name = name
  }
}

export class GatewayMetrics {
  readonly traffic: Traffic = { bytesIn: 0, bytesOut: 0, framesIn: 0 }
  /** By type code. */
  readonly #requests: (Requests | undefined)[] = []
  readonly #retries = new Counters()
  /** Phase-two calls by kind and outcome. */
  readonly #calls = new Counters()
  /** By the name of Seata's exception. */
  readonly exceptions = new Counters()
  parked = 0
  overloaded = 0
  rateLimited = 0

  #of(type: number): Requests {
    return (this.#requests[type] ??= new Requests(messages.find(type)?.name ?? 'unknown'))
  }

  answered(type: number, failure: Failure | null, seconds: number, traceId: string | undefined): void {
    const requests = this.#of(type)
    requests.seconds.add(seconds, traceId)
    if (failure === null) {
      requests.ok++
      return
    }
    requests.failed++
    this.exceptions.add(failure.exception)
  }

  /** Counts a request that was refused before any work was done, so it has no duration. Unknown message types count as type 0. */
  rejected(type: number, exception: ExceptionName): void {
    this.#of(messages.find(type) ? type : 0).failed++
    this.exceptions.add(exception)
  }

  beginRefused(code: AnswerCode): void {
    if (code === 'SEATA_RATE_LIMITED') this.rateLimited++
    else this.overloaded++
    this.rejected(GlobalBegin.code, ERRORS[code].exception)
  }

  refused(reason: Refusal): void {
    this.#retries.add(reason)
  }

  called(kind: string, outcome: string): void {
    this.#calls.add(`${kind} ${outcome}`)
  }

  families(current: {
    connections: () => number
    waiting: () => number
    parked: () => number
    calls: () => number
  }): Family[] {
    const { traffic } = this
    return [
      gauge(
        'seata_exception',
        'Errors reported to clients since the start, by the name of the exception in Seata.',
        () =>
          this.exceptions.entries.flatMap(([applicationId, value]) =>
            ['count', 'total'].map((statistic) => ({
              labels: { role: 'tc', meter: 'summary', applicationId, statistic },
              value
            }))
          )
      ),
      counter('seata_gateway_requests_total', 'Answered client requests.', () =>
        (['ok', 'failed'] as const).flatMap((outcome) =>
          this.#requests.flatMap((of) =>
            of && of[outcome] > 0 ? { labels: { type: of.name, outcome }, value: of[outcome] } : []
          )
        )
      ),
      histogram('seata_gateway_request_duration_seconds', 'Time from a request to its answer.', () =>
        this.#requests.flatMap((of) => of?.seconds.samples({ type: of.name }) ?? [])
      ),
      counter(
        'seata_gateway_retries_total',
        'Requests that a node did not execute, and that were retried or parked.',
        () =>
          // All reasons are listed from the start: zero retries are not the same as no data.
          REFUSALS.map((reason) => ({ labels: { reason }, value: this.#retries.of(reason) }))
      ),
      single(counter, 'seata_gateway_parked_total', 'Requests that had to wait for a leader.', () => this.parked),
      single(
        counter,
        'seata_gateway_overloaded_total',
        'Begins that were refused because of too many waiting requests.',
        () => this.overloaded
      ),
      single(
        counter,
        'seata_gateway_rate_limited_total',
        'Begins that were refused because of a configured rate.',
        () => this.rateLimited
      ),
      single(gauge, 'seata_gateway_waiting_requests', 'Client requests in progress.', current.waiting),
      single(gauge, 'seata_gateway_parked_requests', 'Requests that are waiting for a leader.', current.parked),
      single(gauge, 'seata_gateway_connections', 'Client connections.', current.connections),
      counter('seata_gateway_rm_calls_total', 'Phase-two calls to RMs.', () =>
        this.#calls.entries.map(([name, value]) => {
          const [kind = '', outcome = ''] = name.split(' ')
          return { labels: { kind, outcome }, value }
        })
      ),
      single(gauge, 'seata_gateway_rm_calls_inflight', 'Phase-two calls without an answer yet.', current.calls),
      single(counter, 'seata_gateway_frames_received_total', 'Frames received from clients.', () => traffic.framesIn),
      single(counter, 'seata_gateway_received_bytes_total', 'Bytes received from clients.', () => traffic.bytesIn),
      single(counter, 'seata_gateway_sent_bytes_total', 'Bytes sent to clients.', () => traffic.bytesOut)
    ]
  }
}

/** It exists also without a registry. */
export function registeredFamily(health: () => readonly { registry: string; registered: boolean }[]): Family {
  const samples = () =>
    health().map(({ registry, registered }) => ({ labels: { registry }, value: Number(registered) }))
  return gauge('seata_gateway_registered', 'Whether the gateway is registered in a service registry.', samples)
}
