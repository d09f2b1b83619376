// What carries the frames of one client: a socket, or an adapter that looks like one.
import type { ByteStream } from '../../../tc-core/base/runtime.ts'

export interface ClientTransport {
  /** For operators. */
  readonly name: 'TCP' | 'gRPC'
  /** A client without input for this long is closed (ms). */
  readonly idleMs: number
  /** A serializer that only this transport has. */
  readonly codec?: number
  /** What the clients of this transport need, whatever their version is. See ../workarounds.ts. */
  readonly workarounds?: { readonly maxCallBytes: number; readonly hidesFailures: boolean }
}

/** Java has the same idle limit, and its clients are never silent for more than 10 s. */
export const TCP: ClientTransport = { name: 'TCP', idleMs: 15_000 }

export interface ClientStream extends ByteStream {
  /** Default: TCP. */
  readonly transport?: ClientTransport
  /**
   * Bytes of input that the stream keeps until a frame is complete. Each change comes with a `data` event, which may be
   * empty.
   */
  readonly heldBytes?: number
  /** The client sends nothing more, but still reads its answers. */
  readonly isHalfClosed?: boolean
  /** The client has registered with this version, which may change `transport`. */
  announced?(version: number): void
}
