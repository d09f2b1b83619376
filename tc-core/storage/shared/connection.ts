// A client's connection to the process that has the store, and the calls that wait for answers.
import type { Socket } from 'node:net'
import type { Reader, Writer } from '../../base/bytes.ts'
import { StorageError } from '../common/port.ts'
import { Channel } from './channel.ts'
import { Answer, type Hello, readError } from './frames.ts'

/** Calls are refused while earlier ones take more than this (bytes). */
export const MAX_WAITING_BYTES = 256 * 1024 * 1024
/** What each call counts in addition to its request (bytes). */
const CALL_BYTES = 1024

export interface Call {
  resolve(result: unknown): void
  reject(error: Error): void
  /** Number of values that a read returns. */
  readonly expected: number
  /** The values that have arrived. */
  readonly values: (Buffer | null)[]
}

export interface ConnectionHandler {
  opened(hello: Hello): void
  flushed(flushes: number): void
  closed(reason: string): void
}

export class Connection {
  readonly #handler: ConnectionHandler
  readonly #channel: Channel
  /** By id. Ids are used again. */
  readonly #calls: (Call | undefined)[] = []
  readonly #sizes: number[] = []
  readonly #freeIds: number[] = []
  #waitingBytes = 0
  #onIdle: (() => void) | null = null

  constructor(socket: Socket, handler: ConnectionHandler) {
    this.#handler = handler
    this.#channel = new Channel(socket, {
      frame: (kind, id, body) => this.#answered(kind, id, body),
      drained: () => {},
      closed: (reason) => this.#closed(reason)
    })
  }

  /** Begins a request. The caller writes its lane and keys, and then calls `end`. */
  begin(kind: number): Writer {
    if (this.#waitingBytes > MAX_WAITING_BYTES)
      throw new StorageError(`calls of ${MAX_WAITING_BYTES} bytes wait for the store, and that is the limit`)
    return this.#channel.begin(kind, this.#freeIds.at(-1) ?? this.#calls.length)
  }

  end(call: Call, value?: Uint8Array): void {
    const bytes = CALL_BYTES + this.#channel.end(value)
    const id = this.#freeIds.pop() ?? this.#calls.length
    this.#calls[id] = call
    this.#sizes[id] = bytes
    this.#waitingBytes += bytes
  }

  #answered(kind: number, id: number, body: Reader): void {
    if (kind === Answer.Hello) return this.#handler.opened(JSON.parse(body.text(body.left)))
    if (kind === Answer.Flushes) return this.#handler.flushed(body.u53())
    const call = this.#calls[id]
    if (!call) throw new Error(`an answer to no call: ${id}`)
    if (kind === Answer.Value || kind === Answer.Absent) {
      call.values.push(kind === Answer.Value ? ownBytes(body.raw(body.left)) : null)
      if (call.values.length < call.expected) return
      call.resolve(call.values)
    } else if (kind === Answer.Failed) call.reject(readError(body))
    else call.resolve(kind === Answer.Yes)
    this.#calls[id] = undefined
    this.#freeIds.push(id)
    this.#waitingBytes -= this.#sizes[id]!
    if (this.#onIdle && this.#freeIds.length === this.#calls.length) this.#onIdle()
  }

  /** Whether the calls in flight took effect is unknown. */
  #closed(reason: string): void {
    this.#handler.closed(reason)
    for (const call of this.#calls) call?.reject(new StorageError(`the store is not reachable: ${reason}`))
    this.#onIdle?.()
  }

  /** Waits for the answers to all calls. */
  async close(): Promise<void> {
    if (this.#freeIds.length < this.#calls.length) await new Promise<void>((resolve) => (this.#onIdle = resolve))
    this.#channel.close('the store is closed')
  }
}

/** Copies a small value, which would otherwise keep alive the whole chunk with which it arrived. */
function ownBytes(value: Buffer): Buffer {
  return 2 * value.length < value.buffer.byteLength ? Buffer.from(value) : value
}
