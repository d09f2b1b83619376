// Gives each gRPC message of a connection its own DATA frame, because Seata's Java client cannot read a message that
// is spread over several. This is done for every client, since nothing in a valid request says that it is Java.
//
// The beginning of a message is held back until its end follows. No byte leaves earlier than it would have, so flow
// control holds. It must not stall either: clients open a window when half of it is used, so at most a quarter of the
// usual window is held back. A stream that needs more is passed on as it is from then on. Java never does, because it
// has one stream, the usual window, and gets no larger message than a frame.
import { GRPC_PREFIX_BYTES } from '../../../tc-core/wire/grpc-message.ts'
import { Splitter } from './splitter.ts'

/** The largest payload of a frame, unless its receiver allows more. Neither Java nor we do. */
export const MAX_PAYLOAD_BYTES = 16_384
/** HTTP/2's default window of a stream, and the first one of every connection. */
export const USUAL_WINDOW_BYTES = 65_535
/** More than a connection may have open, because a stream is still here while its end waits to be sent. */
const MAX_KEPT_STREAMS = 1_000

export class WholeMessages {
  readonly #streams = new Map<number, Splitter>()
  #heldBytes = 0

  /** The client has opened a stream. */
  open(stream: number): void {
    if (this.#streams.size < MAX_KEPT_STREAMS)
      this.#streams.set(stream, new Splitter(GRPC_PREFIX_BYTES, (prefix) => GRPC_PREFIX_BYTES + prefix.readUInt32BE(1)))
  }

  /**
   * Returns the payloads to send in place of this one; null if the stream is passed on as it is.
   * @param hasUsualWindow the client's streams begin with at least {@link USUAL_WINDOW_BYTES}
   */
  cut(stream: number, payload: Buffer, hasUsualWindow: boolean): Buffer[] | null {
    const messages = this.#streams.get(stream)
    if (!messages) return null
    this.#heldBytes -= messages.heldBytes
    const whole = messages.push(payload)
    this.#heldBytes += messages.heldBytes
    const mayHold = hasUsualWindow && this.#heldBytes <= MAX_PAYLOAD_BYTES
    return [...whole.flatMap(payloadsOf), ...(mayHold ? [] : this.release(stream))]
  }

  /** Forgets a stream. Returns what was held back, which must still be sent: it counts for the connection's window. */
  release(stream: number): Buffer[] {
    const held = this.#streams.get(stream)?.held ?? Buffer.of()
    this.#streams.delete(stream)
    this.#heldBytes -= held.length
    return payloadsOf(held)
  }
}

function payloadsOf(bytes: Buffer): Buffer[] {
  const payloads: Buffer[] = []
  for (let at = 0; at < bytes.length; at += MAX_PAYLOAD_BYTES) payloads.push(bytes.subarray(at, at + MAX_PAYLOAD_BYTES))
  return payloads
}
