// The row changes that a MySQL server has received and not applied yet. A row that is not as expected stops replication.
import { Breach } from '../../tc-core/core/judge.ts'

export class RelayLog {
  readonly #values: Map<string, Buffer>
  readonly #changes: { readonly key: string; readonly existed: boolean; readonly value?: Buffer }[] = []

  /** Records all changes of `values` until `close`. */
  constructor(values: Map<string, Buffer>) {
    this.#values = values
    values.set = (key, value) => {
      this.#changes.push({ key, value, existed: values.has(key) })
      return Map.prototype.set.call(values, key, value)
    }
    values.delete = (key) => {
      if (values.has(key)) this.#changes.push({ key, existed: true })
      return Map.prototype.delete.call(values, key)
    }
  }

  close(): void {
    Object.assign(this.#values, { set: Map.prototype.set, delete: Map.prototype.delete })
  }

  /** Applies the changes up to the next insert. False: none is left. */
  applyNext(): boolean {
    while (this.#changes.length > 0) {
      const { key, existed, value } = this.#changes.shift()!
      if (this.#values.has(key) !== existed) throw new Breach(`replication stops at ${key}`)
      if (value) this.#values.set(key, value)
      else this.#values.delete(key)
      if (!existed) return true
    }
    return false
  }
}
