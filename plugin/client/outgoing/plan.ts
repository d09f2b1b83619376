// Decides what becomes of an outgoing HTTP call. It is pure, and knows no transport: undici, node:http, the wrapped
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
  /** Somebody else relies on the XID to undo a write: the backend of a proxy, or the caller of a joined route. */
  readonly needsXid?: boolean
}

export type Plan =
  /** The call leaves as it is. `isLate`: it would have joined, but its transaction has committed or failed. */
  | { readonly kind: 'untouched'; readonly isLate: boolean }
  /** The call is planned again when the outcome is known. */
  | { readonly kind: 'wait' }
  /** The call carries the XID, and the commit waits for it. */
  | { readonly kind: 'join'; readonly transaction: ManagedTransaction }
  /** The call carries WITHHELD_HEADER, so that a service that was left out of `propagateTo` can refuse it. */
  | { readonly kind: 'withhold'; readonly transaction: ManagedTransaction }
  /** The call is not sent, because the callee must not work outside the transaction. */
  | { readonly kind: 'refuse'; readonly transaction: ManagedTransaction }

export type CallerPlace = Pick<Place, 'kind' | 'transaction'>

const UNTOUCHED: Plan = { kind: 'untouched', isLate: false }
const LATE: Plan = { kind: 'untouched', isLate: true }
const WAIT: Plan = { kind: 'wait' }

export function planCall({ kind, transaction }: CallerPlace, call: OutgoingCall): Plan {
  if (kind === 'outside') return UNTOUCHED
  if (!transaction) return call.isListed ? LATE : UNTOUCHED
  if (kind === 'afterFailure' && call.needsXid && mayWrite(call)) return { kind: 'refuse', transaction }
  if (!call.isListed)
    return kind === 'working' && call.xids.length === 0 ? { kind: 'withhold', transaction } : UNTOUCHED
  if (kind === 'working') return { kind: 'join', transaction }
  if (kind !== 'ended' && call.canWait) return WAIT
  return kind === 'afterFailure' ? LATE : { kind: 'refuse', transaction }
}

const mayWrite = ({ method }: OutgoingCall): boolean => !READ_METHODS.includes(method.toUpperCase())
