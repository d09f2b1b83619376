// Converts bodies between a client's serializer and Seata's own, which is the only one behind the gateway.
import { Reader, Writer } from '../../base/bytes.ts'
import type { Dialect } from '../../base/fields.ts'
import { lazy } from '../../base/lazy.ts'
import { Codec, PACKAGES } from '../messages/codes.ts'
import { readBody, writeBody } from '../messages/index.ts'
import type { Context } from './protobuf.ts'

const protobuf = lazy<typeof import('./protobuf-messages.ts')>(import.meta, './protobuf-messages.ts')

/** In version 2, the result of a failed registration has a message, as it has in protobuf. */
const PROTOBUF_DIALECT: Dialect = { version: 2, shortMsg: false }

export function isKnownCodec(codec: number): boolean {
  return codec === Codec.Seata || codec === Codec.Protobuf
}

function isProtobuf(codec: number): boolean {
  return codec === Codec.Protobuf || codec === Codec.Grpc
}

/** The dialect of a body after its conversion to Seata's serializer. */
export function dialectOf(codec: number, version: 0 | 1 | 2, shortMsg: boolean): Dialect {
  return isProtobuf(codec) ? PROTOBUF_DIALECT : { version, shortMsg }
}

/** The context that is assumed for a client until its first protobuf message. */
export function newContext(): Context {
  return { package: PACKAGES[0] }
}

/** Converts a client's body to Seata's serializer. Throws what isBadBody recognises. */
export function toSeata(codec: number, body: Buffer, context: Context): Buffer {
  if (!isProtobuf(codec)) return body
  const w = new Writer(body.length)
  const read = codec === Codec.Grpc ? protobuf().readGrpcBody : protobuf().readProtobuf
  writeBody(w, read(body, context), PROTOBUF_DIALECT)
  return w.written
}

/** Converts a body from Seata's serializer to the client's. */
export function fromSeata(codec: number, body: Buffer, context: Context): Buffer {
  if (!isProtobuf(codec) || body.length === 0) return body
  const write = codec === Codec.Grpc ? protobuf().writeGrpcBody : protobuf().writeProtobuf
  return write(readBody(new Reader(body), PROTOBUF_DIALECT), context)
}
