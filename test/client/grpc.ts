// The test client over gRPC: with @grpc/grpc-js, or with the HTTP/2 frames and the flaws of Seata's Java client.
import { connect, type Socket } from 'node:net'
import { Duplex } from 'node:stream'
import { type ChannelCredentials, Client, connectivityState, credentials, type StatusObject } from '@grpc/grpc-js'
import protobuf from 'protobufjs'
import { Splitter } from '../../gateway/clients/transports/splitter.ts'
import { Reader } from '../../tc-core/base/bytes.ts'
import { OWN_DIALECT } from '../../tc-core/base/fields.ts'
import { FrameReader } from '../../tc-core/wire/frame.ts'
import { readBody } from '../../tc-core/wire/messages/index.ts'
import { readGrpcBody, writeGrpcBody } from '../../tc-core/wire/serializers/protobuf-messages.ts'
import { newContext } from '../../tc-core/wire/serializers/serializer.ts'
import { grpcCaptures } from '../golden/grpc.ts'
import type { TestContext } from '../support/context.ts'
import type { Message } from '../support/coordinator.ts'
import { type ClientOptions, SeataClient } from './client.ts'
import { frameOf } from './raw.ts'

export const PATH = '/org.apache.seata.protocol.protobuf.SeataService/sendRequest'
const ENVELOPE = protobuf
  .parse(
    'syntax = "proto3"; message M { int32 id = 1; int32 messageType = 2; map<string, string> headMap = 3; bytes body = 4; }'
  )
  .root.lookupType('M')

export interface Envelope {
  readonly id: number
  readonly messageType: number
  readonly headMap: Readonly<Record<string, string>>
  readonly body: Buffer
}

export const encode = (envelope: Partial<Envelope>): Buffer => Buffer.from(ENVELOPE.encode(envelope).finish())
export const decode = (bytes: Buffer) => ENVELOPE.decode(bytes) as unknown as Envelope
export const anyOf = (message: Message): Buffer => writeGrpcBody(message, newContext())
export const messageIn = (body: Buffer): Message => readGrpcBody(body, newContext())

export function withPrefix(message: Buffer, length = message.length): Buffer {
  const prefix = Buffer.alloc(5)
  prefix.writeUInt32BE(length, 1)
  return Buffer.concat([prefix, message])
}

export const Http2Type = { Data: 0, Headers: 1, Reset: 3, Settings: 4, WindowUpdate: 8 } as const

export function http2Frame(type: number, stream: number, payload: Buffer, flags = 0): Buffer {
  const head = Buffer.of(0, 0, 0, type, flags, 0, 0, 0, stream)
  head.writeUIntBE(payload.length, 0, 3)
  return Buffer.concat([head, payload])
}

export const http2Frames = () => new Splitter(9, (head) => 9 + head.readUIntBE(0, 3))
export const grpcMessages = () => new Splitter(5, (prefix) => 5 + prefix.readUInt32BE(1))

/** The messages in HTTP/2 frames. */
export function envelopesIn(bytes: Buffer): Envelope[] {
  const data = http2Frames()
    .push(bytes)
    .flatMap((frame) => (frame[3] === Http2Type.Data ? frame.subarray(9) : []))
  return grpcMessages()
    .push(Buffer.concat(data))
    .map((message) => decode(message.subarray(5)))
}

/** A client that passes its messages to `send`, and gets those that are passed to `receive`. */
function clientOver(send: (envelope: Partial<Envelope>) => void, options: Partial<ClientOptions>) {
  const reader = new FrameReader(
    ({ id, messageType, bytes, bodyStart, bodyEnd }) =>
      send({ id, messageType, body: anyOf(readBody(new Reader(bytes, bodyStart, bodyEnd), OWN_DIALECT)) }),
    () => {}
  )
  const socket = new Duplex({ read() {}, write: (chunk, _, done) => done(void reader.push(chunk)) })
  const receive = ({ id, messageType, body }: Envelope) =>
    body.length > 0 && socket.push(frameOf(messageIn(body), { id, messageType }))
  return { client: new SeataClient(socket as Socket, { port: 0, version: '2.6.0', ...options }), receive }
}

/** One connection of @grpc/grpc-js. */
export function grpcChannel(t: TestContext, port: number, security: ChannelCredentials = credentials.createInsecure()) {
  const channel = new Client(`127.0.0.1:${port}`, security, {
    'grpc.use_local_subchannel_pool': 1,
    'grpc.enable_http_proxy': 0,
    'grpc.ssl_target_name_override': 'localhost'
  })
  t.teardown(() => channel.close())
  const stream = (path = PATH) => {
    const call = channel.makeBidiStreamRequest(path, encode, decode).on('error', () => {})
    t.teardown(() => call.cancel())
    return { call, status: new Promise<StatusObject>((resolve) => call.on('status', resolve)) }
  }
  const client = (options: Partial<ClientOptions> = {}) => {
    const { call, status } = stream()
    const { client, receive } = clientOver((envelope) => call.write(envelope), options)
    call.on('data', receive).on('end', () => setImmediate(() => client.close()))
    return Object.assign(client, { call, ended: status })
  }
  const isReady = () => channel.getChannel().getConnectivityState(false) === connectivityState.READY
  return { stream, client, isReady }
}

const JAVA_STREAM = 3
const MAX_PAYLOAD = 16_384
const REQUEST = {
  ':method': 'POST',
  ':scheme': 'http',
  ':authority': 'a',
  ':path': PATH,
  'content-type': 'application/grpc'
}
const literal = ([name, value]: [string, string]) => [
  0,
  name.length,
  ...Buffer.from(name),
  value.length,
  ...Buffer.from(value)
]
/** What Java sends after 2.7. */
const VALID_HEADERS = http2Frame(
  Http2Type.Headers,
  JAVA_STREAM,
  Buffer.from(Object.entries(REQUEST).flatMap(literal)),
  4
)

/** Like Java, it loses a message that is spread over frames, and opens its window only when half of it is used. */
export function javaOverGrpc(t: TestContext, port: number, version: '2.6.0' | '2.8.0' = '2.6.0'): SeataClient {
  const socket = connect({ port, host: '127.0.0.1', noDelay: true }).on('error', () => {})
  t.teardown(() => socket.destroy())
  const [preface, , headers] = grpcCaptures('java-2.6.0')[0]!.client
  socket.write(Buffer.concat([preface!, version === '2.6.0' ? headers! : VALID_HEADERS]))
  const { client, receive } = clientOver(
    (envelope) => {
      const bytes = withPrefix(encode(envelope))
      for (let at = 0; at < bytes.length; at += MAX_PAYLOAD)
        socket.write(http2Frame(Http2Type.Data, JAVA_STREAM, bytes.subarray(at, at + MAX_PAYLOAD)))
    },
    { version }
  )
  const frames = http2Frames()
  let used = 0
  socket.on('close', () => client.close())
  socket.on('data', (chunk: Buffer) => {
    for (const frame of frames.push(chunk).filter((one) => one[3] === Http2Type.Data)) {
      const messages = grpcMessages()
      for (const message of messages.push(frame.subarray(9))) receive(decode(message.subarray(5)))
      if (messages.heldBytes > 0 || frame.length > 9 + MAX_PAYLOAD) return void socket.destroy()
      used += frame.length - 9
      if (used < 2 * MAX_PAYLOAD) continue
      for (const stream of [0, JAVA_STREAM])
        socket.write(http2Frame(Http2Type.WindowUpdate, stream, Buffer.of(0, 0, used >> 8, used)))
      used = 0
    }
  })
  return client
}
