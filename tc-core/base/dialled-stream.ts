// A connection to another process, as links use it: what is written while it is still being opened is sent afterwards.
import { EventEmitter } from 'node:events'
import type { Socket } from 'node:net'
import type { Address } from './address.ts'
import type { OpenSocket } from './open-socket.ts'
import type { ByteStream } from './runtime.ts'

const EVENTS = ['data', 'drain', 'error', 'close'] as const

export class DialledStream extends EventEmitter implements ByteStream {
  #socket: Socket | null = null
  #early: Uint8Array[] = []
  #destroyed = false
  readonly #giveUp: () => void

  constructor(open: OpenSocket, address: Address) {
    super()
    this.#giveUp = open(address, (...[error, socket]) => {
      if (!socket) return this.destroy(error!)
      this.#socket = socket
      for (const event of EVENTS) socket.on(event, (argument?: unknown) => this.emit(event, argument))
      for (const bytes of this.#early) socket.write(bytes)
      this.#early = []
      this.emit('connect')
    })
  }

  get remoteAddress(): string | undefined {
    return this.#socket?.remoteAddress
  }

  get remotePort(): number | undefined {
    return this.#socket?.remotePort
  }

  get writableLength(): number {
    return this.#socket?.writableLength ?? this.#early.reduce((sum, { length }) => sum + length, 0)
  }

  write(bytes: Uint8Array): void {
    if (this.#socket) this.#socket.write(bytes)
    else if (!this.#destroyed) this.#early.push(bytes)
  }

  end(): void {
    if (this.#socket) this.#socket.end()
    else this.destroy()
  }

  destroy(error?: Error): void {
    if (this.#socket) return void this.#socket.destroy(error)
    if (this.#destroyed) return
    this.#destroyed = true
    this.#early = []
    this.#giveUp()
    process.nextTick(() => {
      if (error) this.emit('error', error)
      this.emit('close')
    })
  }

  pause(): void {
    this.#socket?.pause()
  }

  resume(): void {
    this.#socket?.resume()
  }
}
