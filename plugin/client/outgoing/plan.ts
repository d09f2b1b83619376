// Decides what becomes of an outgoing call. It is pure, and knows no transport: undici, node:http, grpc-js, the wrapped
// fetch and `reply.from` only carry its plan out.
import type { ManagedTransaction, Place } from '../transactions/transaction.ts'

export const READ_METHODS: readonly string[] = ['GET', 'HEAD', 'OPTIONS']

export interface OutgoingCall {
  readonly method: string
  /** Its origin may get the XID. */
  readonly isListed: boolean
  /** The values of the XID headers that the app has set itself. */
  readonly xids: readonly unknown[]
  /** The transport can hold the request back. */
  readonly canWait: boolean
  /** `reply.from` sends it. Even after a failure, such a request does the work of its route. */
  readonly isForwarded?: boolean
  /** Somebody else relies on the XID to undo a write: the backend of a proxy, or the caller of a joined route. */
  readonly needsXid?: boolean
}

export type Plan =
  /** The call leaves as it is. `isLate`: its transaction has committed or failed, and must be told of the call. */
  (
    | { readonly kind: 'untouched'; readonly isLate: boolean }
    /** The call is planned again when the outcome is known. */
    | { readonly kind: 'wait' }
    /** The call carries the XID, and the commit waits for it. */
    | { readonly kind: 'join'; readonly transaction: ManagedTransaction }
    /** The call carries WITHHELD_HEADER, so that a service that was left out of `propagateTo` can refuse it. */
    | { readonly kind: 'withhold'; readonly transaction: ManagedTransaction }
    /** The call is not sent, because the callee must not work outside the transaction. */
    | { readonly kind: 'refuse'; readonly transaction: ManagedTransaction }
  ) & {
    /** The call may write something that the rollback of this transaction does not undo. */
    readonly outsideWriteOf?: ManagedTransaction | undefined
    /** The same for a call of an error handler, which may as well be a report as a second attempt. */
    readonly isWriteAfterFailure?: boolean
  }

export type CallerPlace = Pick<Place, 'kind' | 'transaction' | 'isInPhaseOne'>

const UNTOUCHED = { kind: 'untouched', isLate: false } as const
const LATE = { kind: 'untouched', isLate: true } as const
const WAIT = { kind: 'wait' } as const

export function planCall(place: CallerPlace, call: OutgoingCall): Plan {
  const { kind, transaction } = place
  if (kind === 'outside') return UNTOUCHED
  if (kind === 'afterFailure') return planAfterFailure(transaction, call)
  if (!transaction) return call.isListed ? LATE : UNTOUCHED
  if (!call.isListed) return planUnlisted(place, transaction, call)
  if (kind === 'working') return { kind: 'join', transaction }
  return kind === 'deciding' && call.canWait ? WAIT : { kind: 'refuse', transaction }
}

function planUnlisted({ kind, isInPhaseOne }: CallerPlace, transaction: ManagedTransaction, call: OutgoingCall): Plan {
  // An action compensates its own calls.
  const outsideWriteOf = isOutsideWrite(call, transaction) && !isInPhaseOne ? transaction : undefined
  if (kind === 'working' && call.xids.length === 0) return { kind: 'withhold', transaction, outsideWriteOf }
  if (kind !== 'ended') return { ...UNTOUCHED, outsideWriteOf }
  const { handler, hasOutsideWrite } = transaction.outermost
  // Without a running handler, the code may have merely inherited its context, as the timer of an exporter does.
  if (!outsideWriteOf || !handler?.isRunning) return UNTOUCHED
  // If the route's answer has been replaced, its caller is being told to repeat the request, and this write would then
  // happen twice. After an earlier outside write, the caller gets no such invitation, and this call may be the refund
  // of that write. So only a first write is refused.
  return handler.isReplaced && !hasOutsideWrite ? { kind: 'refuse', transaction } : { ...UNTOUCHED, outsideWriteOf }
}

/** @param failed undefined when its outcome is known */
function planAfterFailure(failed: ManagedTransaction | undefined, call: OutgoingCall): Plan {
  if (failed && call.isForwarded) {
    if (call.needsXid && mayWrite(call)) return { kind: 'refuse', transaction: failed }
    return { ...UNTOUCHED, outsideWriteOf: isOutsideWrite(call, failed) ? failed : undefined }
  }
  if (!call.isListed) return { ...UNTOUCHED, isWriteAfterFailure: mayWrite(call) }
  return failed && call.canWait ? WAIT : LATE
}

const mayWrite = ({ method }: OutgoingCall): boolean => !READ_METHODS.includes(method.toUpperCase())
const isOutsideWrite = (call: OutgoingCall, { xid }: ManagedTransaction): boolean =>
  mayWrite(call) && !call.xids.includes(xid)
