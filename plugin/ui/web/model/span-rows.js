// Which spans of a trace are listed, when some are folded or searched for.

/** @import { SpanRow } from '../../../admin/traces/views.ts' */

/** A span is notable if the transaction waited for it for at least this share of its time. */
const NOTABLE = 0.1

/** How long the transaction waited for a span (ms). @param {SpanRow} span */
export const waitOf = ({ critical }) => critical.reduce((sum, { from, to }) => sum + to - from, 0)

/**
 * The ids of the spans that fit, and of their ancestors.
 * @param {readonly SpanRow[]} spans
 * @param {(span: SpanRow) => boolean} fits
 */
function withAncestors(spans, fits) {
  const ids = /** @type {Set<string>} */ (new Set())
  const path = /** @type {string[]} */ ([])
  for (const span of spans) {
    path.splice(span.depth, path.length, span.id)
    if (fits(span)) for (const id of path) ids.add(id)
  }
  return ids
}

/**
 * The spans that are unfolded at first.
 * @param {readonly SpanRow[]} spans
 * @param {number} total ms
 */
export function notable(spans, total) {
  return withAncestors(
    spans,
    (span) => span.depth === 0 || span.missing || span.error !== '' || waitOf(span) >= total * NOTABLE
  )
}

/**
 * @typedef {{ span: SpanRow, isOpen: boolean | null, critical: SpanRow['critical'][number][] }} Row isOpen: null if
 * nothing is below it. critical: with that of the spans folded into it
 * @param {readonly SpanRow[]} spans
 * @param {(id: string) => boolean} isOpen
 * @param {((span: SpanRow) => boolean) | null} fits
 */
export function rowsOf(spans, isOpen, fits) {
  const wanted = fits && withAncestors(spans, fits)
  const rows = /** @type {Row[]} */ ([])
  let folded = /** @type {Row | null} */ (null)
  for (const [i, span] of spans.entries()) {
    if (folded && span.depth > folded.span.depth) {
      folded.critical.push(...span.critical)
      continue
    }
    folded = null
    if (wanted && !wanted.has(span.id)) continue
    const row = {
      span,
      isOpen: (spans[i + 1]?.depth ?? 0) > span.depth ? isOpen(span.id) : null,
      critical: [...span.critical]
    }
    rows.push(row)
    if (row.isOpen === false) folded = row
  }
  return rows
}
