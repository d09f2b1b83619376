// Damaged frames against a live coordinator, with a client beside them that behaves: does it see a failure, what does a frame cost, does memory grow?

import { once } from 'node:events'
import { connect, type Socket } from 'node:net'
import { setTimeout as sleep } from 'node:timers/promises'
import { Worker } from 'node:worker_threads'
import { FrameReader } from '../../tc-core/wire/frame.ts'
import { SeataClient } from '../client/client.ts'
import { envelopesIn, messageIn } from '../client/grpc.ts'
import { type Decoded, decodeFrame, type Message } from '../golden/conversation.ts'
import type { TestContext } from '../support/context.ts'
import { temporaryDirectory } from '../support/directory.ts'
import { ServerProcess } from '../support/processes.ts'
import type { Given, Seen } from './behaving.ts'
import { sendDamagedGrpc } from './grpc.ts'
import { Mutator, REGISTRATION } from './mutate.ts'

/** What has happened so far. */
export interface Progress {
  readonly answers: number
  /** Transactions that the client that behaves has ended beside the frames. */
  readonly attacked: number
}

export interface AttackOptions {
  /** At least so many are sent. */
  readonly frames: number
  /** More frames are sent until this holds, up to `maxFrames`: on a busy machine less happens in the same time. */
  readonly enough?: (progress: Progress) => boolean
  readonly maxFrames?: number
  /** Frames a second. */
  readonly rate: number
  readonly seed: number
  /** How long the client is alone before, ms. */
  readonly alone: number
  /** Memory has returned when it is at most so many times what it was early. */
  readonly growth: number
}

export interface Report {
  /** How many were sent. */
  readonly frames: number
  /** Connections that the coordinator closed, for what came could not be framed. */
  readonly closed: number
  readonly answers: number
  /** HTTP/2 frames that were sent beside the others, and the messages that came back. */
  readonly grpc: { readonly frames: number; readonly answers: number }
  /** What came back and is no frame. */
  readonly unreadable: number
  /** Frames that the coordinator could not handle because of a fault of its own, as far as its log says. */
  readonly faults: number
  /** What the client that behaves saw fail. */
  readonly failures: readonly string[]
  readonly transactions: { readonly alone: number; readonly attacked: number }
  /** 99th percentile of its transactions, ms. */
  readonly p99: { readonly alone: number; readonly attacked: number }
  /** The coordinator's CPU time for each damaged or valid frame during the attack (µs). */
  readonly cpuPerFrame: number
  /** Bytes in use after a collection: after a tenth of the frames, and at the end. */
  readonly memory: { readonly early: number; readonly end: number }
}

const CONNECTIONS = 8
const GRPC_CONNECTIONS = 3
const LEAST_GRPC_ROUNDS = 40
/**
 * Frames come evenly: what many at once do to the others is a matter of load, and not of damage. So a late tick is not made up for, and a connection
 * gets its next frame when the coordinator could answer the last one.
 */
const TICK_MS = 1
const MAX_FRAMES_A_TICK = CONNECTIONS
const CLEAN_MS = 50
/** After so many frames a connection is left: one may wait for bytes that never come. */
const FRAMES_A_CONNECTION = 20
/** A begin, a registration, a commit, and the answer of phase two. */
const FRAMES_A_TRANSACTION = 4
const BEGIN_RESULT = 2
/** Memory is measured after this time, and again until it has returned. */
const SETTLE_MS = 2_000
const MAX_SETTLE_MS = 30_000
/** Longer than a coordinator keeps a connection on which nothing comes. */
const LINGER_MS = 16_000

export async function attack(t: TestContext, options: AttackOptions): Promise<Report> {
  const probe = new URL('usage.ts', import.meta.url).href
  const env = { NODE_OPTIONS: `--expose-gc --import ${probe}` }
  const server = new ServerProcess(
    t,
    ['start', '--port', '0', '--http-port', '0', '--kv', `sqlite:${temporaryDirectory(t)}`],
    env
  )
  const { port } = await server.ready()
  const client = new Behaving(t, port)
  client.start()
  await sleep(options.alone)
  const alone = await client.stop()
  const beforeAttack = await usageOf(server)

  const attackers = Array.from({ length: CONNECTIONS }, (_, i) => new Attacker(port, options.seed + i))
  const janitor = await registered(port)
  let early = 0
  let attacking = true
  const cleaning = (async () => {
    for (; attacking; await sleep(CLEAN_MS))
      for (const attacker of attackers) await endAll(janitor, attacker.begun.splice(0))
  })()
  const grpc = { frames: 0, answers: 0 }
  const overGrpc = Array.from({ length: GRPC_CONNECTIONS }, async (_, i) => {
    const mutator = new Mutator(options.seed + i)
    for (let round = 0; attacking || round < LEAST_GRPC_ROUNDS; round++) {
      const { sent, received } = await sendDamagedGrpc(port, mutator)
      const plain = envelopesIn(received).filter(
        ({ body, headMap }) => body.length > 0 && headMap['compress-type'] === '0'
      )
      const messages = plain.map(({ body }) => messageIn(body))
      grpc.frames += sent
      grpc.answers += messages.length
      await endAll(
        janitor,
        messages.flatMap(({ type, xid }) => (type === BEGIN_RESULT && xid !== '' ? xid : []))
      )
    }
  })
  const sum = (of: (attacker: Attacker) => number) => attackers.reduce((total, attacker) => total + of(attacker), 0)
  const answers = () => sum((attacker) => attacker.answers)
  const { enough = () => true, maxFrames = options.frames } = options
  const isEnough = () => enough({ answers: answers(), attacked: client.ended - alone.times.length })
  client.start()
  let sent = 0
  let last = performance.now()
  for (let due = 0; sent < options.frames || (sent < maxFrames && !isEnough());) {
    const now = performance.now()
    due = Math.min(due + ((now - last) * options.rate) / 1000, sent + MAX_FRAMES_A_TICK)
    last = now
    for (; sent + 1 <= due; sent++) await attackers[sent % CONNECTIONS]!.send()
    if (early === 0 && sent >= options.frames / 10) early = (await usageOf(server)).bytes
    await sleep(TICK_MS)
  }
  const attacked = await client.stop()
  const afterAttack = await usageOf(server)
  attacking = false
  await Promise.all([cleaning, ...overGrpc])
  await Promise.all(attackers.map((attacker) => attacker.close()))
  let end = Number.POSITIVE_INFINITY
  const settling = performance.now()
  while (end > early * options.growth && performance.now() - settling < MAX_SETTLE_MS) {
    await sleep(SETTLE_MS)
    for (const attacker of attackers) await endAll(janitor, attacker.begun.splice(0))
    end = (await usageOf(server)).bytes
  }
  return {
    frames: sent,
    closed: sum((attacker) => attacker.closed),
    answers: answers(),
    grpc,
    unreadable: sum((attacker) => attacker.unreadable),
    faults: server.stderr.split('a frame could not be handled').length - 1,
    failures: [...alone.failures, ...attacked.failures],
    transactions: { alone: alone.times.length, attacked: attacked.times.length },
    p99: { alone: percentile(alone.times), attacked: percentile(attacked.times) },
    cpuPerFrame:
      (afterAttack.cpu - beforeAttack.cpu) / (sent + grpc.frames + attacked.times.length * FRAMES_A_TRANSACTION),
    memory: { early, end }
  }
}

async function registered(port: number): Promise<SeataClient> {
  const client = (await SeataClient.connect({ port })).keepAlive()
  await client.registerTM()
  await client.registerRM('behaving')
  return client
}

/** What a damaged begin began is ended, or it would be alive until its damaged timeout. */
async function endAll(janitor: SeataClient, xids: readonly string[]): Promise<void> {
  await Promise.all(xids.map((xid) => janitor.rollback(xid)))
}

async function usageOf(server: ServerProcess): Promise<{ bytes: number; cpu: number }> {
  server.stdout = ''
  server.child.kill('SIGUSR2')
  const [, bytes, cpu] = await server.line(/in use: (\d+) bytes after (\d+) us/)
  return { bytes: Number(bytes), cpu: Number(cpu) }
}

/** The client that behaves; see behaving.ts. */
class Behaving {
  readonly #worker: Worker
  /** Shared with the thread. */
  readonly #ended = new Int32Array(new SharedArrayBuffer(4))

  constructor(t: TestContext, port: number) {
    const workerData: Given = { port, ended: this.#ended }
    this.#worker = new Worker(new URL('behaving.ts', import.meta.url), { workerData })
    t.teardown(() => this.#worker.terminate())
  }

  /** Its transactions since the beginning. */
  get ended(): number {
    return Atomics.load(this.#ended, 0)
  }

  start(): void {
    this.#worker.postMessage('start')
  }

  /** What it saw since it was started. */
  async stop(): Promise<Seen> {
    const seen = once(this.#worker, 'message')
    this.#worker.postMessage('stop')
    return (await seen)[0]
  }
}

function percentile(times: number[]): number {
  return times.sort((a, b) => a - b)[Math.floor(times.length * 0.99)] ?? 0
}

class Attacker {
  readonly #port: number
  readonly #mutator: Mutator
  #socket: Socket | null = null
  #left = 0
  /** Reads what was sent on this connection, until that cannot be framed and the coordinator has to close it. */
  #sent: FrameReader | null = null
  closed = 0
  answers = 0
  unreadable = 0
  readonly begun: string[] = []

  constructor(port: number, seed: number) {
    this.#port = port
    this.#mutator = new Mutator(seed)
  }

  async send(): Promise<void> {
    if (this.#socket === null || this.#left-- <= 0) await this.#open()
    const socket = this.#socket!
    const frame = this.#mutator.next()
    socket.write(frame)
    try {
      this.#sent?.push(frame)
    } catch {
      // Only the coordinator closes this connection, so it counts however long a busy machine takes.
      this.#sent = null
      socket.once('close', () => this.closed++)
    }
  }

  async #open(): Promise<void> {
    const before = this.#socket
    this.#socket = null
    if (this.#sent) before?.end()
    const socket = connect(this.#port, '127.0.0.1')
    socket.on('error', () => {})
    await once(socket, 'connect')
    this.#socket = socket
    this.#left = FRAMES_A_CONNECTION
    const ignore = (): void => {}
    this.#sent = new FrameReader(ignore, ignore)
    const reader = new FrameReader(
      (frame) => this.#answered(decodeFrame(frame, false)),
      () => void this.unreadable++
    )
    socket.on('data', (chunk: Buffer) => {
      try {
        reader.push(chunk)
      } catch {
        this.unreadable++
      }
    })
    socket.on('close', () => {
      if (this.#socket === socket) this.#socket = null
    })
    // An RM that is registered is asked for more than one that is not.
    socket.write(REGISTRATION)
  }

  #answered({ message }: Decoded): void {
    this.answers++
    for (const m of [message, ...((message?.messages ?? []) as Message[])]) {
      if (m?.type === BEGIN_RESULT && m.xid !== '') this.begun.push(m.xid)
    }
  }

  /** Lets what is on the way come. */
  async close(): Promise<void> {
    const socket = this.#socket
    this.#socket = null
    if (!socket || socket.destroyed) return
    socket.end()
    await Promise.race([new Promise((resolve) => socket.once('close', resolve)), sleep(LINGER_MS)])
    socket.destroy()
  }
}
