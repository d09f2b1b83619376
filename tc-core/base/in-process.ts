// A runtime in which connections to a server of the same process need no sockets: a gateway beside its node would
// otherwise pay the operating system for every message.
import { formatAddress } from './address.ts'
import type { ByteStream, Clock, Runtime } from './runtime.ts'

type Accept = (stream: ByteStream) => void

/** Other processes still reach the servers over the network. */
export function connectingInProcess(runtime: Runtime): Runtime {
  /** By `host:port`. */
  const servers = new Map<string, Accept>()
  // With the dot, every version reads this name as an IP address in a client id, and not as a part of the application.
  const process = `process.${BigInt.asUintN(40, runtime.id()).toString(16)}`
  let connections = 0
  return {
    ...runtime,
    connect(address) {
      const name = formatAddress({ address: address.host, port: address.port })
      const accept = servers.get(name)
      if (!accept) return runtime.connect(address)
      const [near, far] = pair(runtime)
      far.origin = { ip: process, port: ++connections }
      runtime.defer(() => {
        if (near.isClosed) return
        if (servers.get(name) !== accept) return near.destroy()
        accept(far)
        near.emit('connect')
      })
      return near
    },
    server(accept, max) {
      const server = runtime.server(accept, max)
      let name = ''
      return {
        async listen(port, host, isShared) {
          const address = await server.listen(port, host, isShared)
          name = formatAddress(address)
          servers.set(name, accept)
          return address
        },
        close() {
          servers.delete(name)
          server.close()
        }
      }
    }
  }
}

export function isInProcess(stream: ByteStream): boolean {
  return stream instanceof End
}

function pair(clock: Clock): [End, End] {
  const near = new End(clock)
  const far = new End(clock)
  near.other = far
  far.other = near
  return [near, far]
}

type Listener = (value?: never) => void

/**
 * One end of a connection. What is written in one turn of the event loop arrives in a later one, as it does over a
 * socket.
 */
class End implements ByteStream {
  readonly remoteAddress = '127.0.0.1'
  readonly remotePort = 0
  /**
   * Replaces the address in the client id. The real one is the same in all replicas of an app, and phase two has to
   * tell them apart.
   */
  origin: ByteStream['origin']
  other!: End
  isClosed = false
  readonly #clock: Clock
  readonly #listeners = new Map<string, Listener[]>()
  /** Written by the other end, and not delivered yet. */
  #arriving: Buffer[] = []
  #bytes = 0
  #isPaused = false
  #isDelivering = false
  /** The other end has written everything. */
  #isComplete = false

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /** While the other end reads, nothing counts as waiting: the bytes are a copy. */
  get writableLength(): number {
    return this.other.#isPaused ? this.other.#bytes : 0
  }

  write(bytes: Uint8Array): void {
    if (!this.isClosed) this.other.#arrive(Buffer.from(bytes))
  }

  end(): void {
    this.other.#isComplete = true
    this.other.#deliverSoon()
  }

  #arrive(bytes: Buffer): void {
    this.#arriving.push(bytes)
    this.#bytes += bytes.length
    this.#deliverSoon()
  }

  #deliverSoon(): void {
    if (this.#isDelivering || this.#isPaused) return
    this.#isDelivering = true
    this.#clock.defer(() => this.#deliver())
  }

  #deliver(): void {
    this.#isDelivering = false
    while (!this.isClosed && !this.#isPaused && this.#arriving.length > 0) {
      const bytes = this.#arriving.shift()!
      this.#bytes -= bytes.length
      this.emit('data', bytes as never)
    }
    if (this.#arriving.length > 0) return
    if (this.#isComplete) this.destroy()
  }

  pause(): void {
    this.#isPaused = true
  }

  resume(): void {
    if (!this.#isPaused) return
    this.#isPaused = false
    this.#deliverSoon()
    this.#clock.defer(() => this.other.emit('drain'))
  }

  /** Both ends are closed. What this one has written before still arrives. */
  destroy(): void {
    if (this.isClosed) return
    this.isClosed = true
    this.#arriving = []
    this.end()
    this.#clock.defer(() => this.emit('close'))
  }

  on(event: string, then: (value: never) => void): void {
    const listeners = this.#listeners.get(event) ?? []
    this.#listeners.set(event, [...listeners, then as Listener])
  }

  emit(event: string, value?: never): void {
    for (const listener of this.#listeners.get(event) ?? []) listener(value)
  }
}
