// Opens a stream to a server, with or without TLS.
import { isIP } from 'node:net'
import { type ConnectionOptions, connect } from 'node:tls'
import type { Address } from '../../../tc-core/base/address.ts'
import type { ByteStream, Runtime } from '../../../tc-core/base/runtime.ts'
import { untraced } from '../../../tc-core/base/untraced.ts'

export interface Stream extends ByteStream {
  readonly localAddress?: string | undefined
}

/** Calls `connected` when the stream can be used. */
export type Dial = (address: Address, connected: () => void) => Stream

export function dialPlain(runtime: Pick<Runtime, 'connect'>): Dial {
  return (address, connected) => {
    const stream = runtime.connect(address)
    stream.on('connect', connected)
    return stream
  }
}

export function dialTls(options: ConnectionOptions): Dial {
  return ({ host, port }, connected) =>
    untraced(() =>
      connect({ ...(!isIP(host) && { servername: host }), ...options, host, port }, connected).setNoDelay()
    )
}
