// A roll call and its answers, as the store keeps them: see node/store-repair/roll-call.ts.
import type { Keys } from '../../replication/keys.ts'
import type { Lane } from '../../storage/common/port.ts'

export interface Call {
  readonly id: string
  /** Higher than that of every call that its author has seen. A second failover can bring an earlier call back. */
  readonly round: number
  readonly names: readonly string[]
  /** At most so long before the call, the store still had the lost data (ms). */
  readonly age: number
  /** Unix ms. */
  readonly at: number
  readonly isOver?: boolean
}

export interface Answer {
  readonly id: string
  readonly xids: readonly string[]
}

export const parse = <T>(bytes: Buffer | null | undefined): T | null => (bytes ? JSON.parse(String(bytes)) : null)

/** In the order of the call's names. Some answers may belong to earlier calls. */
export async function readAnswers({ lane, keys }: { lane: Lane; keys: Keys }, call: Call): Promise<(Answer | null)[]> {
  return (await lane.getMany(call.names.map((name) => keys.answer(name)))).map(parse<Answer>)
}

export function absentFrom({ id, names }: Call, answers: readonly (Answer | null)[]): string[] {
  return names.filter((_, i) => answers[i]?.id !== id)
}
