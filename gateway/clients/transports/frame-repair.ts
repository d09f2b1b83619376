// Repairs the HTTP/2 frames between a client and node:http2. Seata's Java client up to 2.7 opens its stream with
// the headers of a response, and every version needs whole messages: see whole-messages.ts.
//   frame:  u24 length | type | flags | u32 stream | payload
import { FrameError } from '../../../tc-core/wire/frame.ts'
import { GRPC_PATH } from '../../../tc-core/wire/grpc-message.ts'
import { Splitter } from './splitter.ts'
import { MAX_PAYLOAD_BYTES, WholeMessages } from './whole-messages.ts'

const PREFACE = Buffer.from('PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n')
const HEAD_BYTES = 9
const TYPE = { data: 0, headers: 1, reset: 3, settings: 4, goAway: 7 } as const
const FLAG = { ack: 0x01, endStream: 0x01, endHeaders: 0x04, priority: 0x20 } as const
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
  /** The id of the stream that has begun with Java's invalid headers; 0 if there is none. */
  javaStream = 0
  /** The error code of the last GOAWAY to the client; 0 if there was no error. */
  errorCode = 0
  #prefaceLeft = PREFACE
  #lastStream = 0
  #acksToClient = 0
  readonly #input = new Splitter(HEAD_BYTES, frameBytes)
  readonly #output = new Splitter(HEAD_BYTES, (head) => HEAD_BYTES + head.readUIntBE(0, 3))
  readonly #messages = new WholeMessages()
  /** What was held back of streams that the client has reset. It leaves with the next output. */
  readonly #owed: Buffer[] = []

  /** Each frame has its own buffer, so that a few unread bytes cannot keep a whole packet. Throws FrameError. */
  fromClient(chunk: Buffer): Buffer[] {
    const preface = chunk.subarray(0, this.#prefaceLeft.length)
    if (this.#prefaceLeft.indexOf(preface) !== 0) throw new FrameError('the preface of HTTP/2 is wrong')
    this.#prefaceLeft = this.#prefaceLeft.subarray(preface.length)
    const frames = this.#input.push(chunk.subarray(preface.length))
    return frames.flatMap((frame) => (frame.equals(SETTINGS_ACK) ? [] : Buffer.from(this.#asRequest(frame))))
  }

  #asRequest(frame: Buffer): Buffer {
    const stream = streamOf(frame)
    if (frame[3] === TYPE.reset) this.#owed.push(...this.#release(stream))
    if (frame[3] !== TYPE.headers || stream <= this.#lastStream) return frame
    const isFirst = this.#lastStream === 0
    this.#lastStream = stream
    this.#messages.open(stream)
    if (!isFirst || frame[HEAD_BYTES + (frame[4]! & FLAG.priority ? PRIORITY_BYTES : 0)] !== STATUS_200) return frame
    this.javaStream = stream
    return frameOf(TYPE.headers, FLAG.endHeaders, stream, REQUEST_HEADERS)
  }

  /** @param hasUsualWindow see {@link WholeMessages.cut} */
  toClient(chunk: Buffer, hasUsualWindow: boolean): Buffer {
    const frames = this.#output.push(chunk).flatMap((frame) => {
      const [type, stream] = [frame[3], streamOf(frame)]
      if (frame.equals(SETTINGS_ACK) && this.#acksToClient++ === 0) return []
      if (type === TYPE.goAway) this.errorCode = frame.readUInt32BE(HEAD_BYTES + 4)
      // Our streams end with headers, and never with data.
      if (type === TYPE.reset || (type === TYPE.headers && frame[4]! & FLAG.endStream))
        return [...this.#release(stream), frame]
      const payloads =
        type === TYPE.data ? this.#messages.cut(stream, frame.subarray(HEAD_BYTES), hasUsualWindow) : null
      return payloads ? dataFrames(stream, payloads) : frame
    })
    return Buffer.concat([...this.#owed.splice(0), ...frames])
  }

  #release(stream: number): Buffer[] {
    return dataFrames(stream, this.#messages.release(stream))
  }
}

/** The highest bit is reserved, and must be ignored. */
const streamOf = (frame: Buffer): number => frame.readUInt32BE(5) & 0x7fff_ffff

const dataFrames = (stream: number, payloads: readonly Buffer[]): Buffer[] =>
  payloads.map((payload) => frameOf(TYPE.data, 0, stream, payload))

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
