// A server whose answers a test decides, on virtual time and without sockets.
import { Socket } from 'node:net'
import type { ClientOptions } from '../../../plugin/client/common/options.ts'
import { formatAddress } from '../../../tc-core/base/address.ts'
import { Reader, Writer } from '../../../tc-core/base/bytes.ts'
import { EXCEPTIONS, type ExceptionName } from '../../../tc-core/base/errors.ts'
import { OWN_DIALECT } from '../../../tc-core/base/fields.ts'
import { connectingInProcess } from '../../../tc-core/base/in-process.ts'
import type { ByteStream, Runtime } from '../../../tc-core/base/runtime.ts'
import { FrameReader, type Header, writeFrame } from '../../../tc-core/wire/frame.ts'
import { GlobalStatus, MessageType } from '../../../tc-core/wire/messages/codes.ts'
import { readBody, schemaOf, writeBody } from '../../../tc-core/wire/messages/index.ts'
import { TestClock } from '../../support/clock.ts'
import type { TestContext } from '../../support/context.ts'
import type { Message } from '../../support/coordinator.ts'
import { startClient } from '../../support/node-client.ts'

/** The fields of the answer. `hang up` closes the connection instead. */
export type Answer = Record<string, unknown> | 'silence' | 'hang up'
type Script = Record<string, (request: Message, peer: Peer, id: number) => Answer>

export const failed = (exception: ExceptionName, more: object = {}) => ({
  resultCode: 0,
  msg: `failed with ${exception}`,
  transactionExceptionCode: EXCEPTIONS.indexOf(exception),
  ...more
})

/** What a follower of Java's Raft group answers. */
export const NOT_LEADER = failed('NotRaftLeader', {
  msg: 'TransactionException[ The current TC is not a leader node, interrupt processing !]',
  globalStatus: GlobalStatus.Begin
})

/** Gives these answers in order, and the last one from then on. */
export const inTurn =
  (...answers: Answer[]) =>
  () =>
    answers.length > 1 ? answers.shift()! : answers[0]!

export class Peer {
  readonly stream: ByteStream
  /** The client's answers to calls, by id. */
  readonly answers = new Map<number, Message>()
  pings = 0
  pongs = 0
  chunks = 0
  isClosed = false

  constructor(stream: ByteStream) {
    this.stream = stream
    stream.on('close', () => (this.isClosed = true))
    stream.on('data', () => this.chunks++)
  }

  send(message: Message | Buffer, header: Partial<Header>): void {
    const [body, frame] = [new Writer(), new Writer()]
    if (Buffer.isBuffer(message)) body.raw(message)
    else writeBody(body, message, OWN_DIALECT)
    const defaults = { version: 1, messageType: MessageType.Request, codec: 1, compressor: 0, id: 0 } as const
    writeFrame(frame, { ...defaults, ...header }, body.written)
    this.stream.write(frame.written)
  }
}

let lastId = 0

export class ScriptedServer {
  address = ''
  /** By the name of the request. Other requests succeed. */
  script: Script = {}
  answersPings = true
  isUp = true
  isRefusing = false
  readonly requests: Message[] = []
  readonly peers: Peer[] = []
  /** The connection that has registered as an RM last. */
  rm!: Peer

  accept(stream: ByteStream): void {
    if (!this.isUp) return void stream.destroy()
    const peer = new Peer(stream)
    this.peers.push(peer)
    const frames = new FrameReader(
      ({ messageType, id, bytes, bodyStart, bodyEnd }) => {
        if (messageType === MessageType.Ping) {
          peer.pings++
          if (this.answersPings) peer.send(Buffer.alloc(0), { messageType: MessageType.Pong, id })
          return
        }
        if (messageType === MessageType.Pong) return void peer.pongs++
        const message = readBody(new Reader(bytes, bodyStart, bodyEnd), OWN_DIALECT)
        if (messageType === MessageType.Response) peer.answers.set(id, message)
        else this.#answer(message, peer, id)
      },
      () => {}
    )
    stream.on('data', (chunk) => frames.push(chunk))
  }

  #answer(request: Message, peer: Peer, id: number): void {
    const { name } = schemaOf(request.type)
    this.requests.push({ ...request, name })
    if (name === 'RegisterRM') this.rm = peer
    const answer = this.script[name]?.(request, peer, id) ?? {}
    if (answer === 'hang up') return void peer.stream.destroy()
    if (answer === 'silence') return
    const globalStatus = name === 'GlobalCommit' ? GlobalStatus.Committed : GlobalStatus.Rollbacked
    const ids = { xid: `${this.address}:${++lastId}`, branchId: BigInt(lastId) }
    const success = { resultCode: 1, identified: true, version: '2.6.0', globalStatus, ...ids }
    peer.send({ type: request.type + 1, ...success, ...answer }, { messageType: MessageType.Response, id })
  }

  /** The names of the requests, without registrations. */
  get names(): string[] {
    return this.requests.map(({ name }) => name).filter((name) => !name.startsWith('Register'))
  }

  named(name: string): Message[] {
    return this.requests.filter((request) => request.name === name)
  }

  refuseConnections(): void {
    this.isRefusing = true
    this.crash()
  }

  crash(): void {
    this.isUp = false
    for (const { stream } of this.peers) stream.destroy()
  }
}

export async function startScripted(t: TestContext, runtime: Runtime): Promise<ScriptedServer> {
  const server = new ScriptedServer()
  const listener = runtime.server((stream) => server.accept(stream))
  t.teardown(() => listener.close())
  server.address = `127.0.0.1:${(await listener.listen(0, '127.0.0.1')).port}`
  return server
}

/** Servers, and a function that starts a client of them. Time passes only through `clock`. */
export async function scriptedServers(t: TestContext, count = 1) {
  const clock = new TestClock()
  const runtime = connectingInProcess(clock)
  const servers = await Promise.all(Array.from({ length: count }, () => startScripted(t, runtime)))
  const dial: Runtime['connect'] = (address) => {
    if (!servers.some((one) => one.isRefusing && one.address === formatAddress(address)))
      return runtime.connect(address)
    return new Socket().destroy(Object.assign(new Error('refused'), { code: 'ECONNREFUSED' }))
  }
  const onClock: TestContext = { teardown: (then) => t.teardown(() => clock.run(Promise.resolve(then()))) }
  const connect = (options: Partial<ClientOptions> = {}) => {
    const defaults = { servers: servers.map(({ address }) => address), connectTimeout: 5_000 }
    return clock.run(
      startClient(onClock, undefined, { ...defaults, ...options }, { runtime: { ...runtime, connect: dial } })
    )
  }
  return { clock, servers, server: servers[0]!, connect }
}

export async function scripted(t: TestContext, options: Partial<ClientOptions> = {}, count = 1) {
  const world = await scriptedServers(t, count)
  const client = await world.connect(options)
  return { ...world, client, api: client.api }
}
