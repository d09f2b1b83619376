// Set-if-absent on a database. The writes that all lanes make at the same time become one statement; while it is in flight, the next group fills.

import { isExpected, ValueMissing } from '../common/port.ts'
import { type Channel, refuseReadOnly } from './channel.ts'
import { confirmVisible } from './confirmed.ts'
import type { Connection, Write } from './dialect.ts'

/** Of one value, and of all values of a statement. */
export const MAX_BYTES = 1536 * 1024
const MAX_WRITES = 32

type Waiting = Write & PromiseWithResolvers<boolean>

export class Appends {
  readonly #channel: Channel
  #waiting: Waiting[] = []
  #isBusy = false

  constructor(channel: Channel) {
    this.#channel = channel
  }

  write(write: Write): Promise<boolean> {
    const waiting = { ...write, ...Promise.withResolvers<boolean>() }
    this.#waiting.push(waiting)
    this.#schedule()
    return waiting.promise
  }

  /** Sends at the end of this turn of the event loop, because all fragments flush in the same turn. */
  #schedule(): void {
    if (this.#isBusy || this.#waiting.length === 0) return
    this.#isBusy = true
    setImmediate(async () => {
      const group = this.#takeGroup()
      await this.#send(group).catch((error: unknown) => {
        for (const write of [...group, ...this.#waiting.splice(0)]) write.reject(error)
      })
      this.#isBusy = false
      this.#schedule()
    })
  }

  /** The oldest writes that fit together, in the order of their keys, so that two processes do not deadlock. */
  #takeGroup(): Waiting[] {
    const group = new Map<string, Waiting>()
    let bytes = 0
    this.#waiting = this.#waiting.filter((write) => {
      if (group.has(write.key) || group.size === MAX_WRITES || bytes + write.value.length > MAX_BYTES) return true
      bytes += write.value.length
      group.set(write.key, write)
      return false
    })
    return [...group.values()].sort((a, b) => (a.key < b.key ? -1 : 1))
  }

  async #send(group: readonly Waiting[]): Promise<void> {
    const written = await this.#channel.run((connection) => connection.insert(group))
    for (const write of group) if (written.includes(write.key)) write.resolve(true)
    for (const write of group.filter(({ key }) => !written.includes(key))) {
      const outcome = await this.#channel.run((connection) => writeAlone(connection, write))
      if (outcome instanceof ValueMissing) write.reject(outcome)
      else write.resolve(outcome)
    }
  }
}

/** Writes even if `after` is missing: where reads may be stale, only a record without its predecessor proves a loss. See replication/anchor.ts. */
async function writeAlone(connection: Connection, { key, value, after }: Write): Promise<boolean | ValueMissing> {
  const isWritten = (await connection.insert([{ key, value }])).length > 0
  const rows = await connection.read(after ? [key, after.key] : [key], true)
  const found = (key: string) => rows.find(({ k }) => String(k) === key)?.v
  if (!isWritten) {
    await refuseReadOnly(connection)
    if (!found(key)) throw new Error(`${key} was deleted during the write`)
    // The row may be from an earlier attempt, which the caller then takes for a success.
    await confirmVisible(connection)
  }
  return !after || isExpected(after, found(after.key)) ? isWritten : new ValueMissing(`${after.key} is missing`)
}
