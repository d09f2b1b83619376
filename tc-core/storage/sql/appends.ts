// Set-if-absent on a database. The writes that all lanes make at the same time become one statement; while it is in
// flight, the next group fills.

import { isExpected, ValueMissing } from '../common/port.ts'
import { WriteGroups } from '../common/write-groups.ts'
import type { Channel } from './channel.ts'
import { confirmVisible } from './confirmed.ts'
import type { Connection, Write } from './dialect.ts'
import { refuseReadOnly } from './session.ts'

/** Limit for one value, and for all values of a statement (bytes). */
export const MAX_BYTES = 1536 * 1024
const MAX_WRITES = 32

type Waiting = Write & PromiseWithResolvers<boolean>

export class Appends {
  readonly #channel: Channel
  readonly #groups: WriteGroups<Waiting> = new WriteGroups({
    maxWrites: MAX_WRITES,
    maxBytes: MAX_BYTES,
    bytesOf: ({ value }) => value.length,
    send: (group) =>
      this.#send(group).catch((error: unknown) => {
        for (const write of [...group, ...this.#groups.takeWaiting()]) write.reject(error)
      })
  })

  constructor(channel: Channel) {
    this.#channel = channel
  }

  write(write: Write): Promise<boolean> {
    const waiting = { ...write, ...Promise.withResolvers<boolean>() }
    this.#groups.add(waiting)
    return waiting.promise
  }

  async #send(group: Waiting[]): Promise<void> {
    // In the order of the keys, so that two processes do not deadlock.
    group.sort((a, b) => (a.key < b.key ? -1 : 1))
    const written = await this.#channel.run((connection) => connection.insert(group))
    for (const write of group) if (written.includes(write.key)) write.resolve(true)
    for (const write of group.filter(({ key }) => !written.includes(key))) {
      const outcome = await this.#channel.run((connection) => writeAlone(connection, write))
      if (outcome instanceof ValueMissing) write.reject(outcome)
      else write.resolve(outcome)
    }
  }
}

/**
 * Repeats a write that its group has not written, and finds out why if it fails again. It never writes without `after`,
 * because the value could take the place of a lost one that is about to be put back.
 */
async function writeAlone(connection: Connection, { key, value, after }: Write): Promise<boolean | ValueMissing> {
  if ((await connection.insert([{ key, value, after }])).length > 0) return true
  const rows = await connection.read(after ? [key, after.key] : [key], true)
  const found = (key: string) => rows.find(({ k }) => String(k) === key)?.v
  await refuseReadOnly(connection)
  if (after && !isExpected(after, found(after.key))) return new ValueMissing(`${after.key} is missing`)
  if (!found(key)) throw new Error(`${key} or its anchor has changed during the write`)
  // The row may be from an earlier attempt, which the caller then takes for a success. So it must be durable.
  await confirmVisible(connection)
  return false
}
