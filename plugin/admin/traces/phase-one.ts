// Which service was at work between two requests of phase one. The coordinator sees only registrations: an AT branch
// registers after its work, and any other branch before it.
import { Attribute, REGISTER } from '../../../tc-core/telemetry/span-names.ts'
import { BranchType } from '../../../tc-core/wire/messages/codes.ts'
import { errorOf, type SpanNode, textOf } from './tree.ts'

/** With both, either may have taken the time. With neither, the caller did, or a service without a branch. */
export interface Work {
  /** The registration before the time, whose branch then began its work. */
  readonly began?: SpanNode | undefined
  /** The request that ends the time, whose branch had done its work by then. */
  readonly finished?: SpanNode | undefined
}

export const serviceOf = (span: SpanNode | undefined): string => textOf(span, Attribute.Application)

export function servicesOf({ began, finished }: Work): string[] {
  return [...new Set([began, finished].map(serviceOf))].filter(Boolean)
}

const isLockQuery = ({ name }: SpanNode) => name.endsWith('/GlobalLockQuery')
export const isAt = (span: SpanNode): boolean =>
  isLockQuery(span) || span.attributes[Attribute.BranchType] === BranchType.AT

/** Returns a function that tells the work at a time. Call it with rising times. */
export function workIn(nodes: readonly SpanNode[]): (at: number) => Work {
  const requests = nodes.filter((span) => span.name === REGISTER || isLockQuery(span))
  let next = 0
  return (at) => {
    while (next < requests.length && requests[next]!.start <= at) next++
    const [before, after] = [requests[next - 1], requests[next]]
    const hasBegun = before && Attribute.BranchType in before.attributes && !isAt(before) && errorOf(before) === ''
    return { began: hasBegun ? before : undefined, finished: after && isAt(after) ? after : undefined }
  }
}
