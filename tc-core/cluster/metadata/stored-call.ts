// A roll call and its answers, as the store keeps them: see node/store-repair/roll-call.ts.

import type { Keys } from '../../replication/keys.ts'
import type { Lane } from '../../storage/common/port.ts'
import { parseNote } from './stored-note.ts'

export interface Call {
  readonly id: string
  /** Higher than that of every call that its author has seen. A second failover can bring an earlier call back. */
  readonly round: number
  readonly names: readonly string[]
  /** At most this long before the call, the store still had the lost data (ms). */
  readonly age: number
  /** Unix ms. */
  readonly at: number
  readonly isOver?: boolean
}

export interface Answer {
  readonly id: string
  readonly xids: readonly string[]
}

/**
 * Reads a roll call. A damaged one may have been open, and it is unknown for whom it waited, so it stays open until an
 * operator ends it.
 */
export function callIn(note: Buffer | null | undefined, keys: Keys): Call | null {
  if (!note) return null
  // `isOver` is the only flag of this format, so any other one is that flag with a damaged name.
  const isIntact = ({ id, round, names, at, isOver: _, ...others }: Call) =>
    typeof id === 'string' &&
    round >= 0 &&
    Array.isArray(names) &&
    at >= 0 &&
    !Object.values<unknown>(others).includes(true)
  return (
    parseNote(note, isIntact) ?? {
      id: 'damaged',
      round: 0,
      names: [`the processes in the damaged ${keys.rollCall}`],
      age: 0,
      at: 0
    }
  )
}

/** Parses a note that lists XIDs: an answer, or the report of a repair. */
export const withXids = <T extends Pick<Answer, 'xids'>>(note: Buffer | null | undefined): T | null =>
  parseNote<T>(note, ({ xids }) => Array.isArray(xids))

/** In the order of the call's names. Some answers may belong to earlier calls. */
export async function readAnswers({ lane, keys }: { lane: Lane; keys: Keys }, call: Call): Promise<(Answer | null)[]> {
  return (await lane.getMany(call.names.map((name) => keys.answer(name)))).map(withXids<Answer>)
}

export function absentFrom({ id, names }: Call, answers: readonly (Answer | null)[]): string[] {
  return names.filter((_, i) => answers[i]?.id !== id)
}
