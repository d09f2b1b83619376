// The gateway's metrics: requests by type and outcome, retries, parked requests, bytes and frames.
import { type AnswerCode, ERRORS, type ExceptionName, errorMessage } from '../../tc-core/base/errors.ts'
import { CALL_FAILURES, REFUSALS, type Refusal } from '../../tc-core/link/contract.ts'
import { Attempts } from '../../tc-core/telemetry/attempts.ts'
import {
  Counters,
  counter,
  type Family,
  gauge,
  Histogram,
  histogram,
  SECONDS
} from '../../tc-core/telemetry/metrics.ts'
import { type Failure, isLockConflict, serviceBehind } from '../../tc-core/wire/failure.ts'
import { BranchStatus, GlobalStatus, statusName } from '../../tc-core/wire/messages/codes.ts'
import {
  BranchRegister,
  GlobalBegin,
  GlobalCommit,
  GlobalRollback,
  messages,
  RegisterRM,
  RegisterTM
} from '../../tc-core/wire/messages/index.ts'
import { limitIn } from './request-limits.ts'

const ON_HOLD = errorMessage('SEATA_ON_HOLD')

const NO_EXCEPTIONS = Object.values(ERRORS).flatMap((one) => ('exception' in one ? [[one.exception, 0] as const] : []))

const OPTION_OF_BEGIN_ERROR: Partial<Record<AnswerCode, string>> = {
  SEATA_RATE_LIMITED: 'beginRate',
  SEATA_OVERLOADED: 'maxWaiting'
}

/** A family with one sample, without labels. */
function single(kind: typeof gauge, name: string, help: string, value: () => number): Family {
  return kind(name, help, () => [{ labels: {}, value: value() }])
}

/** Only for gateways of a cluster. */
export function routeFamily(corrected: () => number): Family {
  const help = 'Wrong routes that the periodic check has corrected.'
  return single(counter, 'seata_gateway_routes_corrected_total', help, corrected)
}

/** The gauge has no sample until the gateway has reached a node. */
export function leaderlessFamily(fragments: () => readonly { readonly leader: string | null }[]): Family {
  return gauge('seata_gateway_fragments_without_leader', 'Fragments for which this gateway reaches no leader.', () => {
    const all = fragments()
    return all.length === 0 ? [] : [{ labels: {}, value: all.filter(({ leader }) => leader === null).length }]
  })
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
  #lateCommits = 0
  /** Attempts and refusals by the type of request. */
  readonly attempts = new Attempts()
  /**
   * Refusals because of a limit (by the name of its option) or a backlog (by the service that is behind). They are also
   * counted here, because in `attempts`, one kind of transaction that always fails may vanish among many others.
   */
  readonly overLimits = new Attempts()

  /** Starts the usual series at 0, because Prometheus misses the first increase of a series that does not. */
  constructor() {
    for (const { code } of [GlobalBegin, BranchRegister, GlobalCommit, GlobalRollback, RegisterTM, RegisterRM])
      this.#of(code)
    for (const kind of ['commit', 'rollback']) {
      const answers = Object.entries(BranchStatus).filter(([name]) => name.toLowerCase().startsWith(`phasetwo_${kind}`))
      for (const outcome of [...CALL_FAILURES, ...answers.map(([, status]) => status)])
        this.#calls.add(`${kind} ${outcome}`, 0)
    }
  }

  #of(type: number): Requests {
    return (this.#requests[type] ??= new Requests(messages.find(type)?.name ?? 'unknown'))
  }

  /** @param seconds undefined if the client has not waited for the answer */
  answered(type: number, failure: Failure | null, seconds: number | undefined, traceId: string | undefined): void {
    const requests = this.#of(type)
    if (seconds !== undefined) requests.seconds.add(seconds, traceId)
    // Two failures do not count as refusals. Clients try again after a lock conflict, so only the end of the
    // transaction tells whether they have failed. A hold is reported as a problem of its own, which ends with the hold.
    if (failure && !isLockConflict(failure.exception) && failure.message !== ON_HOLD)
      this.#countRefusal(requests.name, failure.message, limitIn(failure.message))
    else this.attempts.count(requests.name)
    if (failure === null) {
      requests.ok++
      return
    }
    requests.failed++
    this.exceptions.add(failure.exception)
  }

  /** @param option the option of the limit that has refused the request, if any */
  #countRefusal(type: string, reason: string, option?: string): void {
    const isDeliberate = option === 'beginRate' || option === 'loadControl'
    this.attempts.count(type, isDeliberate ? 'throttled' : 'refusals', reason)
    if (option && !isDeliberate) this.overLimits.count(option, 'request-limit', reason)
  }

  heldBack({ message }: Failure): void {
    this.overLimits.count(serviceBehind(message), 'backlog', message)
  }

  registered(type: number): void {
    this.attempts.count(messages.find(type)!.name)
  }

  commitAnswered(status: number): void {
    if (status !== GlobalStatus.Committed && /Rollback|Finished/.test(statusName(status))) this.#lateCommits++
  }

  /**
   * Counts a request that was refused before any work was done, so it has no duration. Unknown message types count as
   * type 0.
   */
  rejected(type: number, exception: ExceptionName, reason?: string, option?: string): void {
    const requests = this.#of(messages.find(type) ? type : 0)
    requests.failed++
    if (reason) this.#countRefusal(requests.name, reason, option)
    this.exceptions.add(exception)
  }

  beginRefused(code: AnswerCode): void {
    if (code === 'SEATA_RATE_LIMITED') this.rateLimited++
    else this.overloaded++
    this.rejected(GlobalBegin.code, ERRORS[code].exception, code, OPTION_OF_BEGIN_ERROR[code])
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
          [...new Map([...NO_EXCEPTIONS, ...this.exceptions.entries])].flatMap(([applicationId, value]) =>
            ['count', 'total'].map((statistic) => ({
              labels: { role: 'tc', meter: 'summary', applicationId, statistic },
              value
            }))
          )
      ),
      counter('seata_gateway_requests_total', 'Answered client requests.', () =>
        (['ok', 'failed'] as const).flatMap((outcome) =>
          this.#requests.flatMap((of) => (of ? { labels: { type: of.name, outcome }, value: of[outcome] } : []))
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
      single(
        counter,
        'seata_gateway_late_commits_total',
        'Commits of transactions that had timed out or ended.',
        () => this.#lateCommits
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

/** This family is exported even without a registry. */
export function registeredFamily(health: () => readonly { registry: string; registered: boolean }[]): Family {
  const samples = () =>
    health().map(({ registry, registered }) => ({ labels: { registry }, value: Number(registered) }))
  return gauge('seata_gateway_registered', 'Whether the gateway is registered in a service registry.', samples)
}
