// The origin of a transaction: the traceparent and the labels of its begin, in one text. Releases before 0.11 keep that
// text in their logs and snapshots, and read only the traceparent, so labels need no new protocol.
import { type LabelTexts, parseLabels } from '../../wire/labels.ts'
import type { Session } from './global-session.ts'

export function originOf(traceparent: string, labels: string): string {
  if (labels === '') return traceparent
  // W3C Trace Context allows further fields from version 01 on.
  return traceparent === '' ? `--${labels}` : `01${traceparent.slice(2)}-${labels}`
}

/** Empty if the client has sent no traceparent. */
export const traceIdIn = (origin: string): string => origin.split('-', 2)[1] ?? ''

/** The labels of the begin, and those of the decision. */
export function labelsOf({ origin, notes }: Pick<Session, 'origin' | 'notes'>): LabelTexts | undefined {
  return parseLabels(origin + (notes?.labels ?? ''))
}
