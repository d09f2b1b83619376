// Tables. On a phone each row becomes a card, with the name of the column before each value.
import { t } from '../texts/text.js'
import { html } from './html.js'

/**
 * @template T
 * @typedef {object} Column
 * @property {string} key
 * @property {string} label
 * @property {(row: T) => unknown} cell
 * @property {'number' | 'wide' | 'tight' | 'id'} [kind] number: right-aligned. wide: takes the room that is left.
 * tight: only as wide as needed. id: an XID
 */

/**
 * `rows` is null until they have been loaded. The ARIA roles are written out, because browsers drop the roles of
 * elements that are not displayed as a table.
 * @template T
 * @param {{ label: string, columns: readonly Column<T>[], rows: readonly T[] | null, keyOf: (row: T) => string,
 *   empty?: string, busy?: boolean, toneOf?: (row: T) => string, kind?: 'log' }} props
 */
export function Table({ label, columns, rows, keyOf, empty = t('nothing'), busy = false, toneOf, kind }) {
  if (rows === null && !busy) return null
  if (rows === null || rows.length === 0)
    return html`<p class="empty" aria-busy=${busy}>${busy ? t('loading') : empty}</p>`
  return html`<div class="scroll" tabindex="0" role="region" aria-label=${label}>
    <table role="table" class=${kind} aria-label=${label} aria-busy=${busy}>
      <thead role="rowgroup">
        <tr role="row">
          ${columns.map(({ key, label, kind = '' }) => html`<th key=${key} role="columnheader" scope="col" class=${kind}>${label}</th>`)}
        </tr>
      </thead>
      <tbody role="rowgroup">
        ${rows.map(
          (row) => html`<tr key=${keyOf(row)} role="row" class=${toneOf?.(row) ?? ''}>
            ${columns.map(
              ({ key, label, kind = '', cell }) =>
                html`<td key=${key} role="cell" class=${kind} data-label=${label}><div>${cell(row)}</div></td>`
            )}
          </tr>`
        )}
      </tbody>
    </table>
  </div>`
}
