// A connection to a ZooKeeper server, with the few requests that an entry needs. The maintained npm package for
// ZooKeeper has to be compiled, and the others are no longer maintained.

import { connect, type Socket } from 'node:net'
import { connect as connectTls } from 'node:tls'
import type { Address } from '../../../tc-core/base/address.ts'
import { Reader, Writer } from '../../../tc-core/base/bytes.ts'
import { systemRuntime } from '../../../tc-core/base/runtime.ts'
import { REQUEST_TIMEOUT_MS } from './registry.ts'

export interface Session {
  readonly id: bigint
  readonly secret: Buffer
}

/** With this, the server begins a new session. */
export const NO_SESSION: Session = { id: 0n, secret: Buffer.alloc(16) }

/** The server ends a session, and removes its entries, when it hears nothing for this long (ms). */
const SESSION_MS = 6_000
const MAX_FRAME_BYTES = 1024 * 1024

const CREATE = 1
const DELETE = 2
const EXISTS = 3
const CHILDREN = 8
const AUTH = 100
const CLOSE = -11
/** The number of an auth request. All others count from 1. */
const AUTH_XID = -4

export const NO_NODE = -101
export const NODE_EXISTS = -110
const REASONS: Readonly<Record<number, string>> = {
  [NO_NODE]: 'the node does not exist',
  [NODE_EXISTS]: 'the node exists already',
  [-102]: 'no permission (NoAuth)',
  [-112]: 'the session has expired',
  [-115]: 'the login is refused'
}

export class ZooKeeperError extends Error {
  readonly code: number

  constructor(code: number) {
    super(REASONS[code] ?? `error ${code}`)
    this.code = code
  }
}

interface Waiting {
  resolve(frame: Reader): void
  reject(error: Error): void
}

export class ZooKeeperConnection {
  session = NO_SESSION
  readonly #socket: Socket
  #input = Buffer.alloc(0)
  /** Requests without an answer. The server answers in order. */
  readonly #waiting: Waiting[] = []
  #lastXid = 0
  #fault: Error | null = null

  private constructor(server: Address, tls: boolean) {
    const { host, port } = server
    this.#socket = tls ? connectTls({ host, port, servername: /^[\d.]+$|:/.test(host) ? '' : host }) : connect(server)
    this.#socket.on('data', (chunk: Buffer) => this.#read(chunk))
    this.#socket.on('error', (error) => this.#fail(error))
    this.#socket.on('close', () => this.#fail(new Error('the connection was closed')))
  }

  /** Connects and continues the session, or begins a new one if it has expired. */
  static async open(server: Address, tls: boolean, session: Session): Promise<ZooKeeperConnection> {
    const connection = new ZooKeeperConnection(server, tls)
    try {
      connection.session = await connection.#begin(session)
    } catch (error) {
      connection.close()
      throw error
    }
    if (connection.session.id !== 0n) return connection
    connection.close()
    if (session === NO_SESSION) throw new Error('the server gives no session')
    return ZooKeeperConnection.open(server, tls, NO_SESSION)
  }

  async #begin(session: Session): Promise<Session> {
    const answer = await this.#send((w) => {
      w.i32(0) // version of the protocol
      w.i64(0n) // the last change that we have seen
      w.i32(SESSION_MS)
      w.i64(session.id)
      buffer(w, session.secret)
      w.u8(0) // not at a server that can only be read
    })
    answer.skip(8) // version and the timeout in use
    return { id: answer.i64(), secret: Buffer.from(answer.raw(answer.i32())) }
  }

  async login(username: string, password: string): Promise<void> {
    await this.#call(AUTH, AUTH_XID, (w) => {
      w.i32(0)
      buffer(w, 'digest')
      buffer(w, `${username}:${password}`)
    })
  }

  /** The session that owns a node, 0 for a persistent one, or null if the node does not exist. */
  async ownerOf(path: string): Promise<bigint | null> {
    try {
      const stat = await this.#call(EXISTS, ++this.#lastXid, (w) => {
        buffer(w, path)
        w.u8(0) // no watch
      })
      stat.skip(44) // times and versions
      return stat.i64()
    } catch (error) {
      if (error instanceof ZooKeeperError && error.code === NO_NODE) return null
      throw error
    }
  }

  /** Empty also if the node does not exist. */
  async childrenOf(path: string): Promise<string[]> {
    try {
      const names = await this.#call(CHILDREN, ++this.#lastXid, (w) => {
        buffer(w, path)
        w.u8(0) // no watch
      })
      return Array.from({ length: Math.min(names.i32(), names.left) }, () =>
        String(Buffer.from(names.raw(names.i32())))
      )
    } catch (error) {
      if (error instanceof ZooKeeperError && error.code === NO_NODE) return []
      throw error
    }
  }

  /** Creates a node that everybody may change, as Seata does. */
  async create(path: string, data: string, isEphemeral: boolean): Promise<void> {
    await this.#call(CREATE, ++this.#lastXid, (w) => {
      buffer(w, path)
      buffer(w, data)
      w.i32(1) // one rule: everybody has all permissions
      w.i32(31)
      buffer(w, 'world')
      buffer(w, 'anyone')
      w.i32(isEphemeral ? 1 : 0)
    })
  }

  async delete(path: string): Promise<void> {
    await this.#call(DELETE, ++this.#lastXid, (w) => {
      buffer(w, path)
      w.i32(-1) // any version
    })
  }

  /** Ends the session, which removes its ephemeral nodes. */
  async end(): Promise<void> {
    await this.#call(CLOSE, ++this.#lastXid, () => {})
    this.close()
  }

  close(): void {
    this.#socket.destroy()
  }

  async #call(type: number, xid: number, body: (w: Writer) => void): Promise<Reader> {
    const answer = await this.#send((w) => {
      w.i32(xid)
      w.i32(type)
      body(w)
    })
    answer.skip(12) // number of the request and of the last change
    const code = answer.i32()
    if (code !== 0) throw new ZooKeeperError(code)
    return answer
  }

  /** The connection is closed if the answer does not come in time. */
  async #send(content: (w: Writer) => void): Promise<Reader> {
    if (this.#fault) throw this.#fault
    const w = new Writer()
    w.i32(0)
    content(w)
    w.setI32(0, w.written.length - 4)
    const answer = new Promise<Reader>((resolve, reject) => this.#waiting.push({ resolve, reject }))
    this.#socket.write(w.written)
    const fail = () => this.#fail(new Error(`no answer within ${REQUEST_TIMEOUT_MS} ms`))
    return answer.finally(systemRuntime.timer(REQUEST_TIMEOUT_MS, fail))
  }

  #read(chunk: Buffer): void {
    this.#input = Buffer.concat([this.#input, chunk])
    while (this.#input.length >= 4) {
      const length = this.#input.readInt32BE()
      if (length < 0 || length > MAX_FRAME_BYTES) return this.#fail(new Error('this is no ZooKeeper server'))
      if (this.#input.length < 4 + length) return
      this.#waiting.shift()?.resolve(new Reader(this.#input, 4, 4 + length))
      this.#input = this.#input.subarray(4 + length)
    }
  }

  #fail(error: Error): void {
    this.#fault ??= error
    for (const { reject } of this.#waiting.splice(0)) reject(this.#fault)
    this.#socket.destroy()
  }
}

function buffer(w: Writer, content: string | Buffer): void {
  const bytes = Buffer.from(content)
  w.i32(bytes.length)
  w.raw(bytes)
}
