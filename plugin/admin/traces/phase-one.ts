// Determines which service was at work in phase one. Our client for Node.js reports that. Without its report, the
// service is inferred from the registrations: an AT branch registers after its work, an XA branch in the middle, and
// any other branch before it.
import { Attribute, BEGIN, REGISTER } from '../../../tc-core/telemetry/span-names.ts'
import { HTTP_APPLICATION } from '../../../tc-core/wire/client-id.ts'
import { BranchType } from '../../../tc-core/wire/messages/codes.ts'
import { VETO } from '../../../tc-core/wire/own-client.ts'
import { COORDINATOR, parseWork, totalOf, type WorkPart } from '../../../tc-core/wire/work-report.ts'
import type { Trace } from './gather.ts'
import { errorOf, type SpanNode, textOf } from './tree.ts'

export interface Work {
  /** The part of the client's report that covers this moment. Undefined if none does. */
  readonly part?: WorkPart | undefined
  /** The last registration before this moment, if its branch works after registering. */
  readonly began?: SpanNode | undefined
  /** The next request after this moment, if its branch works before sending it. */
  readonly finished?: SpanNode | undefined
  /** All services that may have taken the time. Set only if the service is inferred. */
  readonly candidates?: readonly string[]
}

interface Placed extends WorkPart {
  readonly from: number
  readonly to: number
}

/** All participants over HTTP share one application, and differ in their resources. */
export function serviceOf(span: SpanNode | undefined): string {
  const application = textOf(span, Attribute.Application)
  return (application === HTTP_APPLICATION && textOf(span, Attribute.Resource).replace(/^http:/, '')) || application
}

/**
 * Returns the services that may have done the work. With two results, it is unknown which of them did. With none, it
 * was the launcher or a service without a branch.
 */
export function servicesOf({ part, began, finished }: Work): string[] {
  const services = [...new Set([began, finished].map(serviceOf))].filter(Boolean)
  return services.length === 0 && part ? [part.service] : services
}

const isLockQuery = ({ name }: SpanNode) => name.endsWith('/GlobalLockQuery')
/** A veto has the form of a branch, but no resource does any work for it. */
export const isVeto = (span: SpanNode): boolean => textOf(span, Attribute.Resource) === VETO.resourceId
const isXa = (span: SpanNode) => span.attributes[Attribute.BranchType] === BranchType.XA
export const isAt = (span: SpanNode): boolean =>
  isLockQuery(span) || span.attributes[Attribute.BranchType] === BranchType.AT

/** The launcher's report of where its time went. Empty if it has sent none. */
export function reportOf({ record }: Trace, nodes: readonly SpanNode[]): WorkPart[] {
  const decision = nodes.find(({ attributes }) => Attribute.Work in attributes)
  return parseWork(record?.events?.find(({ work }) => work)?.work ?? textOf(decision, Attribute.Work))
}

export class PhaseOne {
  readonly isReported: boolean
  readonly #requests: readonly SpanNode[]
  readonly #parts: readonly Placed[]
  /** The services that have not reported their own time. */
  readonly #silent: string[]
  readonly #launcher: string

  /** @param decided the time at which the decision arrived */
  constructor(trace: Trace, nodes: readonly SpanNode[], decided: number) {
    this.#launcher = trace.head.application
    this.#requests = nodes.filter((span) => (span.name === REGISTER && !isVeto(span)) || isLockQuery(span))
    const services = [...new Set(this.#requests.map(serviceOf))]
    const parts = reportOf(trace, nodes)
    const silent = services.filter((name) => !parts.some(({ kind, service }) => kind === 'own' && service === name))
    // A service has received the XID in a way that the client does not see, so its time would count as its caller's.
    const hasGaps = silent.length > 0 && parts.every(({ kind }) => kind !== 'unreported')
    this.#silent = hasGaps ? services : silent
    this.isReported = parts.length > 0 && !hasGaps
    // Align the report with the answer to the begin if possible, because the decision may have been sent again.
    let at = Math.min(nodes.find(({ name }) => name === BEGIN)?.end ?? Infinity, decided - totalOf(parts))
    this.#parts = parts
      .map((part) => ({ ...part, from: at, to: (at += part.ms) }))
      .filter(({ service }) => !hasGaps || service === COORDINATOR)
  }

  /** Whether a service has reported that it was waiting for the coordinator at this time. */
  isWaiting(at: number): boolean {
    return this.#parts.some(({ service, from, to }) => service === COORDINATOR && from <= at && at < to)
  }

  /** Returns the next time after `at` at which a part of the report begins or ends; Infinity if there is none. */
  nextChange(at: number): number {
    const part = this.#parts.find(({ to }) => to > at)
    return !part ? Infinity : part.from > at ? part.from : part.to
  }

  workAt(at: number): Work {
    const part = this.#parts.find(({ from, to }) => from <= at && at < to)
    if (!part) return { ...inferred(this.#requests, at), candidates: [this.#launcher, ...this.#silent] }
    if (part.kind === 'transit') return { part }
    if (part.kind === 'own') {
      const own = this.#requests.filter((span) => serviceOf(span) === part.service)
      const { began, finished } = inferred(own, at)
      return { part, began: finished ?? began ?? own[0] }
    }
    const isInside = (span: SpanNode) =>
      span.end >= part.from && span.start <= part.to && this.#silent.includes(serviceOf(span))
    const inside = this.#requests.filter(isInside)
    const { began, finished } = inferred(inside, at)
    // The report names the called service only by its URL origin. If just one service registers during the call, it is
    // probably that one.
    const isAlone = !finished && part.service.includes('://') && new Set(inside.map(serviceOf)).size === 1
    return {
      part,
      began: began ?? (isAlone ? inside[0] : undefined),
      finished,
      candidates: [part.service, ...this.#silent]
    }
  }
}

function inferred(requests: readonly SpanNode[], at: number): Work {
  const last = requests.findLastIndex(({ start }) => start <= at)
  const [before, after] = [requests[last], requests[last + 1]]
  const hasBegun = before && Attribute.BranchType in before.attributes && !isAt(before) && errorOf(before) === ''
  return { began: hasBegun ? before : undefined, finished: after && (isAt(after) || isXa(after)) ? after : undefined }
}
