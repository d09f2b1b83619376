// Converts between the messages of Seata's gRPC transport and frames, which have the same fields.
//   u8 is compressed | u32 length | protobuf { 1: id, 2: message type, 3: head map, 4: body }
import protobuf from 'protobufjs/minimal.js'
import type { Writer } from '../base/bytes.ts'
import { type Frame, FrameError, MAGIC_BYTE, MAX_FRAME_BYTES, writePackedFrame } from './frame.ts'
import { readHeadMap } from './head-map.ts'
import { Codec, MessageType } from './messages/codes.ts'
import { fromSeata, newContext } from './serializers/serializer.ts'

/** The only method of Seata's service. It is a stream in both directions. */
export const GRPC_PATH = '/org.apache.seata.protocol.protobuf.SeataService/sendRequest'
export const GRPC_PREFIX_BYTES = 5

const TAG = { id: 8, messageType: 16, head: 26, body: 34, key: 10, value: 18 } as const
const CODEC = 'codec-type'
const COMPRESSOR = 'compress-type'
const MAX_TRACEPARENT_LENGTH = 512
/** Real clients send about five. Millions of empty ones would keep the process from serving others. */
const MAX_FIELDS = 1_000

interface GrpcMessage {
  id: number
  messageType: number
  readonly head: Map<string, string>
  body: Uint8Array
}

/** The size of the message that begins with this prefix, including the prefix. Throws FrameError. */
export function grpcMessageBytes(prefix: Buffer): number {
  if (prefix[0] !== 0) throw new FrameError("gRPC's compression is not supported: use Seata's compress-type")
  const bytes = prefix.readUInt32BE(1)
  if (bytes > MAX_FRAME_BYTES)
    throw new FrameError(`a gRPC message of ${bytes} bytes is above the limit of ${MAX_FRAME_BYTES}`)
  return GRPC_PREFIX_BYTES + bytes
}

/** Appends the frame for a message with its prefix. The body stays as it is. Throws FrameError. */
export function grpcToFrame(w: Writer, message: Buffer): void {
  const { id, messageType, head, body } = readMessage(message.subarray(GRPC_PREFIX_BYTES))
  const codec = Codec.Grpc
  if (messageType === MessageType.Ping || messageType === MessageType.Pong)
    return writePackedFrame(w, { version: 1, messageType, codec, compressor: 0, id }, Uint8Array.of())
  const compressor = Number(head.get(COMPRESSOR) ?? 0)
  if (!isByte(messageType) || !isByte(compressor))
    throw new FrameError(`the messageType or ${COMPRESSOR} of a gRPC message is invalid`)
  if (Number(head.get(CODEC) || codec) !== codec)
    throw new FrameError(`the ${CODEC} of a gRPC message must be ${codec}`)
  // The reader of frames would take such a body for the next frame.
  if (body[0] === MAGIC_BYTE) throw new FrameError('the body of a gRPC message is not a protobuf Any')
  const traceparent = head.get('traceparent')?.slice(0, MAX_TRACEPARENT_LENGTH) ?? ''
  writePackedFrame(w, { version: 1, messageType, codec, compressor, id, traceparent }, body)
}

function isByte(n: number): boolean {
  return (n & 0xff) === n
}

function readMessage(bytes: Buffer): GrpcMessage {
  const message: GrpcMessage = { id: 0, messageType: 0, head: new Map(), body: Uint8Array.of() }
  const r = protobuf.Reader.create(bytes)
  try {
    for (let fields = 0; r.pos < r.len; fields++) {
      if (fields === MAX_FIELDS) throw new Error(`it has more than ${MAX_FIELDS} fields`)
      const tag = r.uint32()
      if (tag === TAG.id) message.id = r.int32()
      else if (tag === TAG.messageType) message.messageType = r.int32()
      else if (tag === TAG.head) message.head.set(...readEntry(r.bytes()))
      else if (tag === TAG.body) message.body = r.bytes()
      else r.skipType(tag & 7)
    }
  } catch (error) {
    throw new FrameError(`a gRPC message cannot be read: ${(error as Error).message}`)
  }
  return message
}

function readEntry(bytes: Uint8Array): [key: string, value: string] {
  const entry: [string, string] = ['', '']
  for (const r = protobuf.Reader.create(bytes); r.pos < r.len;) {
    const tag = r.uint32()
    if (tag === TAG.key) entry[0] = r.string()
    else if (tag === TAG.value) entry[1] = r.string()
    else r.skipType(tag & 7)
  }
  return entry
}

/** Appends the message for a frame, with its prefix. */
export function frameToGrpc(w: Writer, frame: Frame): void {
  const { id, messageType, codec, compressor, bytes, headStart, bodyStart, bodyEnd } = frame
  const head = readHeadMap(bytes, headStart, bodyStart).set(CODEC, `${Codec.Grpc}`).set(COMPRESSOR, `${compressor}`)
  const body = bytes.subarray(bodyStart, bodyEnd)
  const out = protobuf.Writer.create().uint32(TAG.id).int32(id).uint32(TAG.messageType).int32(messageType)
  for (const [key, value] of head) {
    out.uint32(TAG.head).fork().uint32(TAG.key).string(key).uint32(TAG.value)
    out.string(value ?? '').ldelim()
  }
  // A request that cannot be unpacked is answered in Seata's own serializer, which gRPC clients lack.
  out.uint32(TAG.body).bytes(codec === Codec.Seata ? fromSeata(Codec.Grpc, body, newContext()) : body)
  const message = out.finish()
  w.u8(0)
  w.i32(message.length)
  w.raw(message)
}
