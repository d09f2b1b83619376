// Which spans of a trace are listed, when some are folded or searched for.

/** @import { SpanRow } from '../../../admin/traces/views.ts' */

/** A span is notable if the transaction waited for it for at least this share of its time. */
const NOTABLE = 0.1

/** How long the transaction waited for a span (ms). @param {SpanRow} span */
export const waitOf = ({ critical }) => critical.reduce((sum, { from, to }) => sum + to - from, 0)

/**
 * The span with the longest wait, and the period that shows it. The root has the waits between other spans, so the
 * period then reaches the spans before and after it.
 * @param {readonly SpanRow[]} spans
 */
export function longestWait(spans) {
  const waits = spans.flatMap(({ id, depth, critical }) => critical.map(({ from, to }) => ({ id, depth, from, to })))
  const longest = waits.sort((a, b) => b.to - b.from - (a.to - a.from))[0]
  if (!longest || longest.depth > 0) return longest
  const middle = (longest.from + longest.to) / 2
  const others = spans.filter(({ depth }) => depth === 1)
  const before = others.findLast(({ from }) => from < middle)
  const after = others.find(({ from }) => from >= middle)
  const from = Math.min(longest.from, before ? before.from + before.ms : middle)
  const to = Math.max(longest.to, after?.from ?? middle)
  const margin = (to - from) * 0.05
  return { ...longest, from: from - margin, to: to + margin }
}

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
