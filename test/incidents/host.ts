// Runs whole servers on the simulator's machines. It replaces the global clock and timers, so it needs a worker of its own.
import { AsyncLocalStorage } from 'node:async_hooks'
import { Socket } from 'node:net'
import { Links } from '../../gateway/nodes/links.ts'
import { type ByteServer, type ByteStream, type Runtime, systemRuntime } from '../../tc-core/base/runtime.ts'
import { threadPoolPacker } from '../../tc-core/history/packer.ts'
import { NEWEST_PROTOCOL } from '../../tc-core/link/protocol.ts'
import { SliceScheduler } from '../../tc-core/replica/leader/slice-scheduler.ts'
import { memory } from '../../tc-core/telemetry/memory.ts'
import { Machine } from '../sim/machine.ts'
import type { Time } from '../sim/time.ts'
import { syncPacker } from '../support/sync-packer.ts'
import type { Site } from './site.ts'
import { socketOf } from './socket.ts'

const running = new AsyncLocalStorage<Host>()
const HOUR_MS = 3_600_000
let time: Time | undefined
let earlierMs = 0

export class Host extends Machine {
  readonly site: Site
  hasTls = false
  /** By how much its system clock is wrong. */
  aheadMs = 0
  /** Stands for an earlier version of the program. */
  protocol: number | undefined

  constructor(site: Site, name: string, address: string) {
    super(name, address, site.network, site.network.random)
    this.site = site
  }

  /** The one whose code is running. */
  static get current(): Host {
    return running.getStore()!
  }

  override enter(then: () => void): void {
    super.enter(() => this.run(then))
  }

  override server(accept: (stream: ByteStream) => void): ByteServer {
    return super.server((stream) => accept(this.hasTls ? socketOf(stream) : stream))
  }

  run<T>(work: () => T): T {
    return running.run(this, work)
  }
}

/** The clocks of a process never go back, so each site begins at the next full hour. */
export function useTime(next: Time): void {
  if (!time) replaceGlobals()
  earlierMs += Math.ceil((time?.now ?? performance.now() + 1) / HOUR_MS) * HOUR_MS
  time = next
}

class Timer {
  cancel = () => {}
  ref = () => this
  unref = () => this
}

/** Outside a host, timers stay real. */
function replaceTimer(name: 'Timeout' | 'Interval' | 'Immediate'): void {
  const set = globalThis[`set${name}`] as (...args: unknown[]) => unknown
  const clear = globalThis[`clear${name}`] as (timer: unknown) => void
  const setVirtual = (then: (...args: unknown[]) => void, ...args: unknown[]) => {
    const host = running.getStore()
    if (!host) return set(then, ...args)
    if (name === 'Immediate') return host.defer(() => then(...args))
    const ms = Number(args.shift() ?? 0)
    const timer = new Timer()
    const fire = () => {
      if (name === 'Interval') timer.cancel = host.timer(ms, fire)
      then(...args)
    }
    timer.cancel = host.timer(ms, fire)
    return timer
  }
  const clearAny = (timer: unknown) => (timer instanceof Timer ? timer.cancel() : clear(timer))
  Object.assign(globalThis, { [`set${name}`]: setVirtual, [`clear${name}`]: clearAny })
}

function replaceGlobals(): void {
  for (const name of ['Timeout', 'Interval', 'Immediate'] as const) replaceTimer(name)
  const epoch = Math.ceil(Date.now() / HOUR_MS) * HOUR_MS
  performance.now = () => earlierMs + (time?.now ?? 0)
  Date.now = () => Math.floor(epoch + performance.now()) + (running.getStore()?.aheadMs ?? 0)
  performance.eventLoopUtilization = () => ({ idle: 1, active: 0, utilization: 0 })
  AbortSignal.timeout = (ms) => {
    const controller = new AbortController()
    setTimeout(() => controller.abort(), ms)
    return controller.signal
  }
  Socket.prototype.connect = () => {
    throw new Error('a simulated server must not open a real connection')
  }
  Object.assign(systemRuntime, {
    now: () => Date.now(),
    id: () => Host.current.id(),
    below: (n) => Host.current.below(n),
    connect: (address) => Host.current.connect(address),
    server: (accept) => Host.current.server(accept)
  } satisfies Partial<Runtime>)
  const { start } = Links.prototype
  Links.prototype.start = function () {
    Object.assign(this.identity.protocol, { newest: Host.current.protocol ?? NEWEST_PROTOCOL })
    start.call(this)
  }
  Object.assign(threadPoolPacker, syncPacker)
  // All hosts would share one, which would hang when one of them is killed.
  const { of } = SliceScheduler
  SliceScheduler.of = () => of(Host.current)
  // The real heap is that of all servers and of the test.
  memory.watch = () => {}
}
