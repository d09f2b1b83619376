// One gRPC stream in the shape of a socket: messages come out of it as frames, and frames go into it as messages.
import { EventEmitter } from 'node:events'
import type { OutgoingHttpHeaders, ServerHttp2Stream } from 'node:http2'
import { Writer } from '../../../tc-core/base/bytes.ts'
import type { ByteStream } from '../../../tc-core/base/runtime.ts'
import { FrameError, FrameReader } from '../../../tc-core/wire/frame.ts'
import { frameToGrpc, GRPC_PREFIX_BYTES, grpcMessageBytes, grpcToFrame } from '../../../tc-core/wire/grpc-message.ts'
import { Codec } from '../../../tc-core/wire/messages/codes.ts'
import { V2_7_0 } from '../../../tc-core/wire/messages/version.ts'
import type { ClientStream, ClientTransport } from './client-stream.ts'
import { Splitter } from './splitter.ts'
import { MAX_PAYLOAD_BYTES } from './whole-messages.ts'

/** seata-go pings only every 15 s. */
const GRPC: ClientTransport = { name: 'gRPC', idleMs: 45_000, codec: Codec.Grpc }
/** What a phase-two call needs beside the texts of its branch, at most. */
const CALL_OVERHEAD_BYTES = 256
/** If its handler throws, Java cannot encode the answer, and sends nothing. */
const GRPC_OF_JAVA: ClientTransport = {
  ...GRPC,
  workarounds: { maxCallBytes: MAX_PAYLOAD_BYTES - CALL_OVERHEAD_BYTES, hidesFailures: true }
}

export const Status = { Ok: 0, InvalidArgument: 3, Unimplemented: 12, Unavailable: 14 } as const
export const RESPONSE_HEADERS = { 'content-type': 'application/grpc', 'grpc-accept-encoding': 'identity' } as const

export function trailersOf(status: number, message: string): OutgoingHttpHeaders {
  return { 'grpc-status': status, 'grpc-message': encodeURI(message) }
}

/** The connection, as its streams see it. */
export interface StreamOwner {
  readonly socket: ByteStream
  /** Reports the error for which the stream is closed. */
  failed(error: unknown): void
  /** The stream was closed before its client had read everything. */
  abandoned(): void
}

const PORTS = 2 ** 16

export class GrpcStream extends EventEmitter implements ClientStream {
  transport: ClientTransport
  readonly carrier: ByteStream
  readonly remoteAddress: string
  readonly remotePort: number
  readonly origin: { readonly ip: string; readonly port: number }
  /** The gateway has ended the stream, although the client wanted to go on. */
  isSentAway = false
  readonly #stream: ServerHttp2Stream
  readonly #owner: StreamOwner
  readonly #messages = new Splitter(GRPC_PREFIX_BYTES, grpcMessageBytes)
  #isClosed = false

  /** @param index how many streams its connection has had before */
  constructor(stream: ServerHttp2Stream, owner: StreamOwner, index: number, isJava: boolean) {
    super()
    this.#stream = stream
    this.#owner = owner
    this.transport = isJava ? GRPC_OF_JAVA : GRPC
    this.carrier = owner.socket
    this.remoteAddress = (owner.socket.remoteAddress ?? '').replace(/^::ffff:/, '')
    this.remotePort = owner.socket.remotePort ?? 0
    // Each stream gets its own port in the client id, because phase two calls only the newest of several RMs with the
    // same id.
    this.origin = { ip: this.remoteAddress, port: this.remotePort + index * PORTS }
    stream.respond(RESPONSE_HEADERS, { waitForTrailers: true })
    stream.on('data', (chunk: Buffer) => this.#read(chunk))
    stream.on('drain', () => this.emit('drain'))
    // A paused stream that its client resets would not close before it is read.
    stream.on('aborted', () => setImmediate(() => stream.destroy()))
    stream.on('close', () => this.#closed())
  }

  /**
   * Up to 2.7, Java's client is recognized by its invalid headers. Later ones send valid headers, so they are
   * recognized by their version. The manual asks all other clients to announce an earlier one.
   */
  announced(version: number): void {
    if (version >= V2_7_0) this.transport = GRPC_OF_JAVA
  }

  get heldBytes(): number {
    return this.#messages.heldBytes
  }

  get isHalfClosed(): boolean {
    return this.#stream.readableEnded
  }

  get writableLength(): number {
    return this.#stream.writableLength
  }

  #read(chunk: Buffer): void {
    if (this.#isClosed) return
    const frames = new Writer(chunk.length)
    try {
      for (const message of this.#messages.push(chunk)) grpcToFrame(frames, message)
    } catch (error) {
      return this.#fail(error)
    }
    this.emit('data', frames.written)
  }

  /** The client has shown in another way that it is alive. */
  touch(): void {
    if (!this.#stream.isPaused()) this.#read(Buffer.alloc(0))
  }

  /** @param frames must be complete frames */
  write(frames: Uint8Array): void {
    if (!this.#stream.writable) return
    const messages = new Writer(2 * frames.length)
    const reader = new FrameReader(
      (frame) => {
        const start = messages.pos
        frameToGrpc(messages, frame)
        if (this.transport === GRPC_OF_JAVA && messages.pos - start > MAX_PAYLOAD_BYTES)
          throw new FrameError(`its answer has ${messages.pos - start} bytes, which Java cannot read over gRPC`)
      },
      () => {}
    )
    try {
      reader.push(Buffer.from(frames.buffer, frames.byteOffset, frames.length))
    } catch (error) {
      return this.#fail(error)
    }
    this.#stream.write(messages.written)
  }

  pause(): void {
    this.#stream.pause()
  }

  resume(): void {
    this.#stream.resume()
  }

  end(): void {
    if (this.isHalfClosed && this.heldBytes > 0) this.#fail(new FrameError('the stream ends within a gRPC message'))
    else if (this.isHalfClosed) this.#finish(Status.Ok, '')
    else this.#finish(Status.Unavailable, 'the server takes no more requests on this stream')
  }

  destroy(): void {
    this.#abort(Status.Unavailable, 'the server has closed the stream')
  }

  #fail(error: unknown): void {
    this.#owner.failed(error)
    if (error instanceof FrameError) this.#abort(Status.InvalidArgument, error.message)
    else this.destroy()
  }

  /** Sends what is left, and then the status. */
  #finish(status: number, message: string): void {
    const stream = this.#stream
    if (!stream.writable) return
    this.isSentAway = status !== Status.Ok
    stream.once('wantTrailers', () => {
      stream.sendTrailers(trailersOf(status, message))
      // Java ignores trailers. Node.js submits them in the next turn, and a reset before that would replace them.
      setImmediate(() => stream.close())
    })
    stream.end()
    stream.resume()
  }

  /** Frees the memory now, so the status is sent only if no answers wait before it. */
  #abort(status: number, message: string): void {
    if (this.#isClosed) return
    this.#closed()
    if (this.writableLength === 0) return this.#finish(status, message)
    this.isSentAway = true
    this.#stream.destroy(new Error(message))
    this.#owner.abandoned()
  }

  #closed(): void {
    if (this.#isClosed) return
    this.#isClosed = true
    this.#messages.clear()
    process.nextTick(() => this.emit('close'))
  }
}
