// Repairs the HTTP/2 frames between Seata's Java client and node:http2. That client opens its stream with the headers
// of a response, and cannot read a message that is spread over several DATA frames.
//   frame:  u24 length | type | flags | u32 stream | payload
import { FrameError } from '../../../tc-core/wire/frame.ts'
import { GRPC_PATH, GRPC_PREFIX_BYTES, grpcMessageBytes } from '../../../tc-core/wire/grpc-message.ts'
import { Splitter } from './splitter.ts'

/** The largest payload of a frame, unless its receiver allows more. Neither Java nor we do. */
export const MAX_PAYLOAD_BYTES = 16_384
const PREFACE_BYTES = 24
const HEAD_BYTES = 9
const TYPE = { data: 0, headers: 1 } as const
const FLAG = { endHeaders: 0x04, priority: 0x20 } as const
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

export class JavaFrames {
  /** The id of Java's only stream; 0 for any other client, whose bytes stay as they are. */
  javaStream = 0
  #prefaceLeft = PREFACE_BYTES
  readonly #input = new Splitter(HEAD_BYTES, frameBytes)
  readonly #output = new Splitter(HEAD_BYTES, (head) => HEAD_BYTES + head.readUIntBE(0, 3))
  readonly #messages = new Splitter(GRPC_PREFIX_BYTES, grpcMessageBytes)

  /** Throws FrameError. */
  fromClient(chunk: Buffer): Buffer {
    const preface = chunk.subarray(0, this.#prefaceLeft)
    this.#prefaceLeft -= preface.length
    const frames = this.#input.push(chunk.subarray(preface.length))
    return Buffer.concat([preface, ...frames.map((frame) => this.#asRequest(frame))])
  }

  #asRequest(frame: Buffer): Buffer {
    if (frame[3] !== TYPE.headers || this.javaStream !== 0) return frame
    if (frame[HEAD_BYTES + (frame[4]! & FLAG.priority ? PRIORITY_BYTES : 0)] !== STATUS_200) return frame
    this.javaStream = frame.readUInt32BE(5)
    return frameOf(TYPE.headers, FLAG.endHeaders, this.javaStream, REQUEST_HEADERS)
  }

  /**
   * Gives each message a frame of its own. Flow control still holds, because no byte leaves earlier than it would
   * have. Nor can it stall: Java opens its window after 32 KiB of 64, and less than 16 are held back.
   */
  toClient(chunk: Buffer): Buffer {
    const frames = this.#output.push(chunk).flatMap((frame) => {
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
