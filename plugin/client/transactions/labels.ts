// Collects the labels of a transaction. They often come from a request, so a bad one is left out, and nothing throws.
import { inline } from '../../../tc-core/base/texts.ts'
import {
  formatLabels,
  LABEL_NAME,
  type LabelTexts,
  labelAttributes,
  MAX_LABEL_VALUE,
  MAX_LABELS
} from '../../../tc-core/wire/labels.ts'
import { reasonOf } from '../common/reasons.ts'

/** Values are strings, numbers, bigints or booleans. `undefined` and `null` are skipped. */
export type Labels = Readonly<Record<string, unknown>>

const TYPES: readonly string[] = ['string', 'number', 'bigint', 'boolean']

/** @param problem one of a few fixed texts */
export type WarnOfLabel = (problem: string, details?: object) => void

export class LabelSet {
  readonly #all = new Map<string, string>()
  readonly #unsent = new Map<string, string>()
  readonly #warn: WarnOfLabel

  constructor(warn: WarnOfLabel) {
    this.#warn = warn
  }

  /** @param given labels, or a function that returns them */
  add(given: unknown): this {
    try {
      const labels: unknown = (typeof given === 'function' ? given() : given) ?? {}
      // An unhandled rejection would end the process.
      if (labels instanceof Promise) labels.catch(() => {})
      if (Object.prototype.toString.call(labels) !== '[object Object]')
        this.#warn('labels are left out: give a plain object, such as { order: 4711 }')
      else for (const [name, value] of Object.entries(labels as Labels)) this.#set(name, value)
    } catch (error) {
      this.#warn('labels are left out, because the code that makes them has thrown', { reason: reasonOf(error) })
    }
    return this
  }

  #set(name: string, value: unknown): void {
    if (value === undefined || value === null) return
    const warn = (problem: string) => this.#warn(problem, { label: inline(name, MAX_LABEL_VALUE) })
    if (!LABEL_NAME.test(name))
      return warn('a label is left out: its name must be a letter, and then at most 31 letters, digits, _, . or -')
    if (!TYPES.includes(typeof value)) return warn('a label is left out: its value must be a string, number or boolean')
    // JSON.parse rounds such an id, so the label could name another order.
    if (Number.isInteger(value) && !Number.isSafeInteger(value))
      return warn('a label is left out: its number is too large to be exact, so give it as a string or bigint')
    if (this.#all.size >= MAX_LABELS && !this.#all.has(name))
      return warn(`a label is left out: a transaction has at most ${MAX_LABELS}`)
    if (String(value).length > MAX_LABEL_VALUE) warn(`a label is cut to ${MAX_LABEL_VALUE} characters`)
    const text = inline(String(value), MAX_LABEL_VALUE)
    if (this.#all.get(name) !== text) this.#unsent.set(name, text)
    this.#all.set(name, text)
  }

  /** What has changed since the last call, for the next request. */
  take(): string {
    const text = formatLabels(this.#unsent)
    this.#unsent.clear()
    return text
  }

  get attributes(): LabelTexts {
    return labelAttributes(Object.fromEntries(this.#all))
  }
}
