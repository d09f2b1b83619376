// A ZooKeeper server for tests: sessions and nodes, with the requests that the gateway sends.

import { createServer, type Server, type Socket } from 'node:net'
import { createServer as createTlsServer } from 'node:tls'
import { Reader, Writer } from '../../../../tc-core/base/bytes.ts'
import type { TestContext } from '../../../support/context.ts'
import type { Certificate } from './http-registry.ts'

const CREATE = 1
const DELETE = 2
const EXISTS = 3
const AUTH = 100
const CLOSE = -11

export class FakeZooKeeper {
  /** The owners of the nodes; 0 for persistent ones. */
  readonly nodes = new Map<string, bigint>()
  readonly logins: string[] = []
  readonly #sockets = new Set<Socket>()
  readonly #server: Server
  #sessions = new Set<bigint>()
  #lastSession = 0n

  private constructor(tls?: Certificate) {
    const serve = (socket: Socket) => {
      this.#sockets.add(socket)
      socket.on('error', () => {})
      let session: bigint | null = null
      let input = Buffer.alloc(0)
      socket.on('data', (chunk: Buffer) => {
        input = Buffer.concat([input, chunk])
        while (input.length >= 4 && input.length >= 4 + input.readInt32BE()) {
          const end = 4 + input.readInt32BE()
          const request = new Reader(input, 4, end)
          input = input.subarray(end)
          if (session === null) session = this.#connect(socket, request)
          else this.#answer(socket, session, request)
        }
      })
    }
    this.#server = tls ? createTlsServer(tls, serve) : createServer(serve)
  }

  static async start(t: TestContext, tls?: Certificate): Promise<FakeZooKeeper> {
    const fake = new FakeZooKeeper(tls)
    await new Promise<void>((resolve) => fake.#server.listen(0, '127.0.0.1', resolve))
    t.teardown(() => {
      fake.drop()
      fake.#server.close()
    })
    return fake
  }

  get port(): number {
    return (this.#server.address() as { port: number }).port
  }

  /** Closes all connections. Sessions stay. */
  drop(): void {
    for (const socket of this.#sockets) socket.destroy()
    this.#sockets.clear()
  }

  /** Ends all sessions, which removes their nodes. */
  expire(): void {
    this.#sessions = new Set()
    for (const [path, owner] of this.nodes) if (owner !== 0n) this.nodes.delete(path)
    this.drop()
  }

  #connect(socket: Socket, request: Reader): bigint {
    request.skip(16)
    const wanted = request.i64()
    const session = wanted === 0n ? ++this.#lastSession : this.#sessions.has(wanted) ? wanted : 0n
    if (session !== 0n) this.#sessions.add(session)
    reply(socket, (w) => {
      w.i32(0)
      w.i32(6000)
      w.i64(session)
      w.i32(16)
      w.raw(Buffer.alloc(16))
    })
    return session
  }

  #answer(socket: Socket, session: bigint, request: Reader): void {
    const [xid, type] = [request.i32(), request.i32()]
    const text = () => request.raw(request.i32()).toString()
    const path = [CREATE, DELETE, EXISTS].includes(type) ? text() : ''
    const owner = this.nodes.get(path)
    let code = 0
    if (type === CREATE) {
      text()
      request.skip(8)
      text()
      text()
      const parent = path.slice(0, path.lastIndexOf('/'))
      code = owner !== undefined ? -110 : parent !== '' && !this.nodes.has(parent) ? -101 : 0
      if (code === 0) this.nodes.set(path, request.i32() === 1 ? session : 0n)
    } else if (type === DELETE) this.nodes.delete(path)
    else if (type === EXISTS) code = owner === undefined ? -101 : 0
    else if (type === AUTH) {
      request.skip(4)
      this.logins.push(`${text()} ${text()}`)
    } else if (type === CLOSE) {
      for (const [node, by] of this.nodes) if (by === session) this.nodes.delete(node)
    }
    reply(socket, (w) => {
      w.i32(xid)
      w.i64(1n)
      w.i32(code)
      if (type !== EXISTS || code !== 0) return
      w.raw(Buffer.alloc(44))
      w.i64(owner!)
      w.raw(Buffer.alloc(16))
    })
  }
}

function reply(socket: Socket, content: (w: Writer) => void): void {
  const w = new Writer()
  w.i32(0)
  content(w)
  w.setI32(0, w.written.length - 4)
  socket.write(w.written)
}
