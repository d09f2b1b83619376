// Labels, such as order=4711, by which people find a transaction. Our client sends them in the trailer of a begin or a
// decision (trailer.ts).
import { inline } from '../base/texts.ts'

export type LabelTexts = Readonly<Record<string, string>>

/** All labels of a transaction fit into one text of a note in the log. */
export const MAX_LABELS = 8
export const MAX_LABEL_VALUE = 80
export const LABEL_NAME = /^(?=.{1,32}$)\p{L}[\p{L}\p{N}_.-]*$/u
const MARK = 'labels'
/** Precedes the name of a label in the attributes of a span. */
const ATTRIBUTE = 'seata.label.'

/** Each label begins with a line break, so two such texts can be joined. */
export function formatLabels(labels: Iterable<readonly [string, string]>): string {
  let text = ''
  for (const [name, value] of labels) text += `\n${name}=${value}`
  return text
}

/** Skips the first line, and what is no label or exceeds a limit. Of one name, the last value counts. */
export function parseLabels(text: string): LabelTexts | undefined {
  if (!text.includes('\n')) return undefined
  const labels = new Map<string, string>()
  for (const line of text.split('\n').slice(1)) {
    const name = line.slice(0, Math.max(0, line.indexOf('=')))
    if (LABEL_NAME.test(name) && (labels.size < MAX_LABELS || labels.has(name)))
      labels.set(name, inline(line.slice(name.length + 1), MAX_LABEL_VALUE))
  }
  return labels.size > 0 ? Object.fromEntries(labels) : undefined
}

export function joinLabels(earlier: LabelTexts | undefined, later: LabelTexts | undefined): LabelTexts {
  return Object.fromEntries(Object.entries({ ...earlier, ...later }).slice(0, MAX_LABELS))
}

export function trailerOfLabels(labels: string): string {
  return MARK + labels
}

/** The valid labels in the trailer of a body, as `formatLabels` writes them. */
export function labelsIn(text: string): string {
  if (!text.startsWith(`${MARK}\n`)) return ''
  // A copy, because slices would keep the whole text in memory.
  return Buffer.from(formatLabels(Object.entries(parseLabels(text) ?? {}))).toString()
}

export function labelAttributes(labels: LabelTexts = {}): LabelTexts {
  return Object.fromEntries(Object.entries(labels).map(([name, value]) => [ATTRIBUTE + name, value]))
}

/** @param attributes alternating names and values */
export function labelsInAttributes(attributes: readonly unknown[]): LabelTexts | undefined {
  let labels: Record<string, string> | undefined
  for (let i = 0; i < attributes.length; i += 2) {
    const name = String(attributes[i])
    if (name.startsWith(ATTRIBUTE)) (labels ??= {})[name.slice(ATTRIBUTE.length)] = String(attributes[i + 1])
  }
  return labels
}
