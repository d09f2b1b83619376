// Merged requests (MergedWarp): finds their parts, and returns the answers in the form that the client's version
// expects.
import { Reader, Writer } from '../../tc-core/base/bytes.ts'
import { envelopeEnd, skipFields } from '../../tc-core/base/schema.ts'
import type { Header } from '../../tc-core/wire/frame.ts'
import { GlobalStatus, MergeResult, plain, UnknownType } from '../../tc-core/wire/messages/index.ts'
import type { ClientSession } from './client-session.ts'
import type { Body, Envelope } from './pending.ts'
import { treatmentOf } from './treatment.ts'

export interface Part {
  readonly type: number
  readonly start: number
  readonly end: number
}

export interface Parts {
  readonly parts: readonly Part[]
  readonly ids: readonly number[]
}

const scratch = new Writer(1024)

/** Finds the parts and their ids without decoding them. Throws if the body cannot be read. */
export function splitMerged(body: Body): Parts {
  const r = new Reader(body.bytes, body.start + 2, body.end)
  r.end = envelopeEnd(r)
  const parts: Part[] = []
  for (let count = r.u16(); count > 0; count--) {
    const start = r.pos
    const type = r.u16()
    const treatment = treatmentOf(type)
    const table = treatment === 'begin' || treatment === 'by-xid' ? plain.find(type) : undefined
    if (!table) throw new UnknownType(type)
    skipFields(table, r)
    parts.push({ type, start, end: r.pos })
  }
  const ids: number[] = []
  while (r.left >= 4) ids.push(r.i32())
  return { parts, ids }
}

/**
 * Clients from 2.3.0 on get each answer as soon as it is ready. Older clients get all results at once, by position. A
 * merged request with a GlobalStatus is always answered as a whole, because Java's RM has no handler for that result on
 * its own.
 */
export class MergedAnswers implements Envelope {
  readonly #session: ClientSession
  readonly #header: Header
  readonly #ids: readonly number[]
  /** The answers so far; null if each is sent on its own. */
  readonly #bodies: Buffer[] | null
  #left: number

  constructor(session: ClientSession, header: Header, { parts, ids }: Parts) {
    this.#session = session
    this.#header = header
    this.#ids = ids
    this.#left = parts.length
    const isSeparate =
      !session.workarounds.needsJointAnswers &&
      ids.length === parts.length &&
      parts.every((part) => part.type !== GlobalStatus.code)
    this.#bodies = isSeparate ? null : new Array(parts.length)
  }

  get isJoint(): boolean {
    return this.#bodies !== null && this.#bodies.length > 1
  }

  answer(part: number, answer: Buffer): void {
    const body = this.#session.unmistakable(answer)
    if (!body) return
    if (!this.#bodies) return this.#session.send({ ...this.#header, id: this.#ids[part]! }, body)
    this.#bodies[part] = Buffer.from(body)
    if (--this.#left === 0) this.#session.send(this.#header, mergeResult(this.#bodies))
  }
}

/** Builds a MergeResult of complete bodies; valid until the next call. */
export function mergeResult(bodies: readonly Buffer[]): Buffer {
  const w = scratch
  w.pos = 0
  w.u16(MergeResult.code)
  const size = w.room(4)
  w.u16(bodies.length)
  for (const body of bodies) w.raw(body)
  w.setI32(size, w.pos - size - 4)
  return w.written
}
