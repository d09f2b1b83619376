// Repairs the HTTP/2 frames between a client and node:http2. Seata's Java client opens its stream with the headers
// of a response, and cannot read a message that is spread over several DATA frames.
//   frame:  u24 length | type | flags | u32 stream | payload
import { FrameError } from '../../../tc-core/wire/frame.ts'
import { GRPC_PATH, GRPC_PREFIX_BYTES, grpcMessageBytes } from '../../../tc-core/wire/grpc-message.ts'
import { Splitter } from './splitter.ts'

/** The largest payload of a frame, unless its receiver allows more. Neither Java nor we do. */
export const MAX_PAYLOAD_BYTES = 16_384
const PREFACE = Buffer.from('PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n')
const HEAD_BYTES = 9
const TYPE = { data: 0, headers: 1, settings: 4, goAway: 7 } as const
const FLAG = { ack: 0x01, endHeaders: 0x04, priority: 0x20 } as const
const PRIORITY_BYTES = 5
/** `:status: 200` in HPACK, which no valid request has. */
const STATUS_200 = 0x88

/** Headers in HPACK, as literals that leave its tables unchanged. */
const REQUEST_HEADERS = Buffer.from(
  Object.entries({
    ':method': 'POST',
    ':scheme': 'http',
    ':authority': 'seata',
    ':path': GRPC_PATH,
    'content-type': 'application/grpc'
  }).flatMap(([name, value]) => [0, name.length, ...Buffer.from(name), value.length, ...Buffer.from(value)])
)

const SETTINGS_ACK = frameOf(TYPE.settings, FLAG.ack, 0, Buffer.of())
/**
 * What node:http2 reads in the place of the client's preface. It never frees a session that meets a protocol error
 * before its settings are acknowledged. So they are acknowledged at once, and the surplus acknowledgements are dropped.
 */
export const OPENING = Buffer.concat([PREFACE, frameOf(TYPE.settings, 0, 0, Buffer.of()), SETTINGS_ACK])

export class FrameRepair {
  /** The id of Java's only stream; 0 for any other client. */
  javaStream = 0
  /** The error code of the last GOAWAY to the client; 0 if there was no error. */
  errorCode = 0
  #prefaceLeft = PREFACE
  #hasSeenHeaders = false
  #acksToClient = 0
  readonly #input = new Splitter(HEAD_BYTES, frameBytes)
  readonly #output = new Splitter(HEAD_BYTES, (head) => HEAD_BYTES + head.readUIntBE(0, 3))
  readonly #messages = new Splitter(GRPC_PREFIX_BYTES, grpcMessageBytes)

  /** Each frame has its own buffer, so that a few unread bytes cannot keep a whole packet. Throws FrameError. */
  fromClient(chunk: Buffer): Buffer[] {
    const preface = chunk.subarray(0, this.#prefaceLeft.length)
    if (this.#prefaceLeft.indexOf(preface) !== 0) throw new FrameError('the preface of HTTP/2 is wrong')
    this.#prefaceLeft = this.#prefaceLeft.subarray(preface.length)
    const frames = this.#input.push(chunk.subarray(preface.length))
    return frames.flatMap((frame) => (frame.equals(SETTINGS_ACK) ? [] : Buffer.from(this.#asRequest(frame))))
  }

  #asRequest(frame: Buffer): Buffer {
    // Later headers may name a stream whose output is in the middle of a message.
    if (frame[3] !== TYPE.headers || this.#hasSeenHeaders) return frame
    this.#hasSeenHeaders = true
    if (frame[HEAD_BYTES + (frame[4]! & FLAG.priority ? PRIORITY_BYTES : 0)] !== STATUS_200) return frame
    this.javaStream = frame.readUInt32BE(5)
    return frameOf(TYPE.headers, FLAG.endHeaders, this.javaStream, REQUEST_HEADERS)
  }

  /**
   * Gives each message to Java its own frame. Flow control still holds, because no byte leaves earlier than it would
   * have. Nor can it stall: Java opens its window of 64 KiB after 32 KiB, and less than 16 KiB are held back.
   */
  toClient(chunk: Buffer): Buffer {
    const frames = this.#output.push(chunk).flatMap((frame) => {
      if (frame.equals(SETTINGS_ACK) && this.#acksToClient++ === 0) return []
      if (frame[3] === TYPE.goAway) this.errorCode = frame.readUInt32BE(HEAD_BYTES + 4)
      if (frame[3] !== TYPE.data || frame.readUInt32BE(5) !== this.javaStream) return frame
      const messages = this.#messages.push(frame.subarray(HEAD_BYTES))
      return messages.map((message) => frameOf(TYPE.data, 0, this.javaStream, message))
    })
    return Buffer.concat(frames)
  }
}

function frameBytes(head: Buffer): number {
  const bytes = head.readUIntBE(0, 3)
  if (bytes > MAX_PAYLOAD_BYTES)
    throw new FrameError(`an HTTP/2 frame of ${bytes} bytes is above the limit of ${MAX_PAYLOAD_BYTES}`)
  return HEAD_BYTES + bytes
}

function frameOf(type: number, flags: number, stream: number, payload: Buffer): Buffer {
  const frame = Buffer.allocUnsafe(HEAD_BYTES + payload.length)
  frame.writeUIntBE(payload.length, 0, 3)
  frame[3] = type
  frame[4] = flags
  frame.writeUInt32BE(stream, 5)
  payload.copy(frame, HEAD_BYTES)
  return frame
}
