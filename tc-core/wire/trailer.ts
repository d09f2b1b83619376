// What our client appends to the body of a request. Seata's server ignores what follows the last field, and gateways
// pass it on.
import type { Reader, Writer } from '../base/bytes.ts'
import { labelsIn, trailerOfLabels } from './labels.ts'
import { BranchRegister, BranchReport } from './messages/index.ts'

const BACKGROUND = 'background'
const MAX_BYTES = 4_096

/** A request has at most one of these fields. */
export interface Trailer {
  /** Of a begin or a decision, as `formatLabels` writes them. */
  readonly labels?: string
  /**
   * Of a branch's registration or report: nobody waits for the answer yet. The answer still comes only after the flush.
   * But the request starts no log record of its own, behind which the transaction's next request would queue.
   */
  readonly isInBackground?: boolean
}

export function writeTrailer(w: Writer, { labels, isInBackground }: Trailer): void {
  if (labels) w.text(trailerOfLabels(labels))
  else if (isInBackground) w.text(BACKGROUND)
}

/** This does not decode the body, so use it only for our client, whose last fields never end like the trailer. */
export function isSentInBackground(type: number, body: { bytes: Buffer; start: number; end: number }): boolean {
  if (type !== BranchRegister.code && type !== BranchReport.code) return false
  return body.bytes.toString('latin1', Math.max(body.start, body.end - BACKGROUND.length), body.end) === BACKGROUND
}

export function readTrailer(r: Reader): Trailer {
  const text = r.left <= MAX_BYTES ? r.text(r.left) : ''
  return text === BACKGROUND ? { isInBackground: true } : { labels: labelsIn(text) }
}
