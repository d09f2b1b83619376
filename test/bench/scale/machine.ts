// A virtual machine with one core and an event loop like Node's: timers and sockets, then what was deferred. Each counted event keeps it busy for its price,
// so batches form as they do on busy machines.
import type { Address } from '../../../tc-core/base/address.ts'
import type { ByteServer, ByteStream, Runtime } from '../../../tc-core/base/runtime.ts'
import { Time } from '../../sim/time.ts'
import { type Random, random } from '../../tc-core/core/random.ts'
import { type Cores, OWN_CORE } from './cores.ts'
import { type Counts, type Event, PRICES } from './counts.ts'

export const NETWORK_MS = 0.1

/** What all machines share. */
export class World {
  readonly time = new Time()
  readonly random: Random
  readonly listeners = new Map<string, { readonly machine: Machine; accept(stream: ByteStream): void }>()
  lastPort = 40_000
  /** The machine whose code runs. Promises continue before the next event, so this is right for them too. */
  current: Machine | null = null

  constructor(seed: number) {
    this.random = random(seed)
  }

  runFor(ms: number): Promise<void> {
    const end = this.time.now + ms
    this.time.at(end, () => {})
    return this.time.run(() => this.time.now >= end)
  }
}

export class Machine implements Runtime {
  readonly world: World
  readonly host: string
  readonly counts: Counts = {}
  /** Work of the running callback (ms). */
  debt = 0
  cores: Cores = OWN_CORE
  /** `busy` includes the time in which it waited for a core (ms). */
  readonly #spent = { busy: 0, cpu: 0 }
  readonly #prices: Counts
  readonly #inbox: (() => void)[] = []
  readonly #deferred: (() => void)[] = []
  #phase: (() => void)[] = []
  #next = 0
  #isPolling = false
  #isRunning = false

  /** @param prices none for a machine that is never the limit */
  constructor(world: World, host: string, prices: Counts = PRICES) {
    this.world = world
    this.host = host
    this.#prices = prices
  }

  count(event: Event, n = 1): void {
    this.counts[event] = (this.counts[event] ?? 0) + n
    this.debt += ((this.#prices[event] ?? 0) * n) / 1000
  }

  /** When the work that the running callback has done so far is over. */
  get doneAt(): number {
    return this.cores.endOf(this.world.time.now, this.debt)
  }

  /** Runs a function on this machine when its turn has come. */
  enter(then: () => void, queue = this.#inbox): void {
    queue.push(then)
    if (this.#isRunning) return
    this.#isRunning = true
    this.world.time.after(0, this.#pump)
  }

  readonly #pump = (): void => {
    const { time } = this.world
    if (this.debt > 0) {
      const end = this.cores.run(time.now, this.debt)
      time.at(end, this.#pump)
      this.#spent.busy += end - time.now
      this.#spent.cpu += this.debt
      this.debt = 0
      return
    }
    for (let tries = 0; this.#next === this.#phase.length; tries++) {
      if (tries === 2) return void (this.#isRunning = this.#isPolling = false)
      this.#isPolling = !this.#isPolling
      this.#phase = (this.#isPolling ? this.#inbox : this.#deferred).splice(0)
      this.#next = 0
    }
    this.world.current = this
    this.#phase[this.#next++]!()
    time.after(0, this.#pump)
  }

  now = (): number => 1_800_000_000_000 + Math.floor(this.world.time.now)
  steady = (): number => 1e9 + Math.floor(this.world.time.now)
  sleep = (ms: number): Promise<void> => new Promise((resolve) => void this.timer(ms, resolve))
  defer = (then: () => void): void => this.enter(then, this.#deferred)
  below = (n: number): number => this.world.random.below(n)
  id = (): bigint => (BigInt(this.below(2 ** 31)) << 32n) | BigInt(this.below(2 ** 32))

  timer(ms: number, then: () => void): () => void {
    let isOff = false
    const event = this.world.time.after(Math.max(1, ms), () => this.enter(() => isOff || then()))
    return () => {
      isOff = true
      event.run = null
    }
  }

  /** Returns a function that tells how much of the time since its last call the machine was at work (percent). */
  meter(kind: 'busy' | 'cpu' = 'busy'): () => number {
    const { time } = this.world
    let last = { at: time.now, ms: this.#spent[kind] }
    return () => {
      const percent = Math.round((100 * (this.#spent[kind] - last.ms)) / Math.max(1, time.now - last.at))
      last = { at: time.now, ms: this.#spent[kind] }
      return Math.min(100, percent)
    }
  }

  server(accept: (stream: ByteStream) => void): ByteServer {
    const listen = async (port: number, address: string) => {
      this.world.listeners.set(`${address}:${port}`, { machine: this, accept })
      return { address, port, family: 'IPv4' }
    }
    return { listen, close() {} }
  }

  connect({ host, port }: Address): ByteStream {
    const { machine, accept } = this.world.listeners.get(`${host}:${port}`)!
    const near = new Socket(this, host, port)
    const far = new Socket(machine, this.host, ++this.world.lastPort)
    near.peer = far
    far.peer = near
    machine.enter(() => accept(far))
    this.world.time.after(NETWORK_MS, () => this.enter(() => near.emit('connect')))
    return near
  }
}

/** All that arrives before the process looks at a socket is one read. */
class Socket implements ByteStream {
  readonly writableLength = 0
  readonly remoteAddress: string
  readonly remotePort: number
  peer!: Socket
  readonly #machine: Machine
  readonly #handlers: Record<string, ((chunk: never) => void)[]> = {}
  readonly #unread: Buffer[] = []
  #isPaused = false
  #isClosed = false
  #arrivesAt = 0

  constructor(machine: Machine, remoteAddress: string, remotePort: number) {
    this.#machine = machine
    this.remoteAddress = remoteAddress
    this.remotePort = remotePort
  }

  on(event: string, then: (chunk: never) => void): void {
    this.#handlers[event] = [...(this.#handlers[event] ?? []), then]
  }

  emit(event: string, chunk?: Buffer): void {
    for (const then of this.#handlers[event] ?? []) then(chunk as never)
  }

  write(bytes: Uint8Array): void {
    const { peer } = this
    const machine = this.#machine
    const copy = Buffer.from(bytes)
    machine.count('io')
    machine.count('writes')
    this.#travel(() => {
      if (peer.#unread.push(copy) === 1) peer.#machine.enter(peer.#read)
    })
  }

  #travel(arrived: () => void): void {
    this.#arrivesAt = Math.max(this.#arrivesAt, this.#machine.doneAt + NETWORK_MS)
    this.#machine.world.time.at(this.#arrivesAt, arrived)
  }

  readonly #read = (): void => {
    if (this.#isPaused || this.#isClosed || this.#unread.length === 0) return
    const chunks = this.#unread.splice(0)
    this.#machine.count('io')
    this.emit('data', chunks.length === 1 ? chunks[0] : Buffer.concat(chunks))
  }

  pause(): void {
    this.#isPaused = true
  }

  resume(): void {
    this.#isPaused = false
    this.#machine.enter(this.#read)
  }

  end(): void {
    this.destroy()
  }

  destroy(): void {
    if (this.#isClosed) return
    this.#isClosed = true
    this.#machine.enter(() => this.emit('close'))
    this.#travel(() => this.peer.#machine.enter(() => this.peer.destroy()))
  }
}
