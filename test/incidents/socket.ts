// Makes a stream of the simulated network look like a socket, so that Node's real TLS runs over it.
import type { Socket } from 'node:net'
import { Duplex } from 'node:stream'
import { TLSSocket } from 'node:tls'
import type { ByteStream } from '../../tc-core/base/runtime.ts'

export function socketOf(stream: ByteStream): Socket {
  const socket = new Duplex({
    allowHalfOpen: false,
    read() {},
    write(bytes, _encoding, done) {
      stream.write(bytes)
      done()
    },
    destroy(error, done) {
      stream.destroy()
      done(error)
    }
  })
  stream.on('data', (bytes) => socket.push(bytes))
  stream.on('error', (error) => socket.destroy(error))
  stream.on('close', () => socket.destroy())
  return Object.assign(socket, { remoteAddress: stream.remoteAddress, remotePort: stream.remotePort }) as Socket
}

// Node would ask the kernel.
for (const name of ['remoteAddress', 'remotePort'])
  Object.defineProperty(TLSSocket.prototype, name, {
    get() {
      return this._handle?._parentWrap?.stream[name]
    }
  })
