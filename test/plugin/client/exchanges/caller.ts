// Sends the request of an exchange on a connection of its own, and never repeats it.

import { hash } from 'node:crypto'
import { type IncomingHttpHeaders, type OutgoingHttpHeaders, request } from 'node:http'
import { connect as connectHttp2 } from 'node:http2'
import { connect, type Socket } from 'node:net'
import type { Readable, Writable } from 'node:stream'
import { reset } from '../../../support/reset.ts'
import { type Break, type Exchange, halvesOf } from './exchange.ts'

export interface Answer {
  /** 0 if no head has arrived. */
  readonly status: number
  readonly headers: IncomingHttpHeaders
  /** Its hash if it is long, and undefined if it has broken off. */
  readonly body: string | undefined
}

export const FOREIGN_XID = '127.0.0.1:1:1'
const GREETING_BYTES = 7
const HEADERS: Record<Exchange['kind'], OutgoingHttpHeaders> = {
  ordinary: {},
  preflight: { origin: 'https://shop.example', 'access-control-request-method': 'POST' },
  websocket: {
    connection: 'upgrade',
    upgrade: 'websocket',
    'sec-websocket-version': '13',
    'sec-websocket-key': Buffer.alloc(16).toString('base64')
  },
  h2c: { connection: 'upgrade, http2-settings', upgrade: 'h2c', 'http2-settings': '' },
  expect: { expect: '100-continue' },
  foreignXid: { 'seata-xid': FOREIGN_XID }
}

export class Caller {
  readonly #answer = Promise.withResolvers<Answer>()
  readonly #firstBytes = Promise.withResolvers<void>()
  readonly answer = this.#answer.promise
  readonly firstBytes = this.#firstBytes.promise
  readonly #socket: Socket
  readonly #request: Writable
  readonly #chunks: Buffer[] = []
  readonly #rest: Buffer
  #head: Omit<Answer, 'body'> = { status: 0, headers: {} }

  constructor({ setup, kind, method, upload, answersEarly, mishap }: Exchange, port: number, path: string) {
    const headers = { ...HEADERS[kind], authorization: 'Bearer test' } as OutgoingHttpHeaders
    // A plain proxy does not notice that an HTTP/2 answer is too short, and would leave this caller waiting for the rest.
    if (!setup.servesHttp2 && setup.transport === 'http2' && mishap?.of === 'service') headers.connection = 'close'
    if (upload.size > 0) headers['content-type'] = 'application/json'
    if (upload.size > 0 ? upload.framing === 'length' : method.startsWith('P')) headers['content-length'] = upload.size
    this.#socket = connect(port, '127.0.0.1')
      .setNoDelay()
      .on('error', () => {})
    this.#request = setup.servesHttp2 ? this.#overHttp2(method, path, headers) : this.#overHttp1(method, path, headers)
    const [first, rest] = halvesOf(upload.size)
    this.#rest = rest
    if (upload.size > 0) this.#request.write(first)
    if (mishap?.at !== 'inUpload' && !answersEarly) this.finishUpload()
  }

  finishUpload(): void {
    if (!this.#request.writableEnded) this.#request.end(this.#rest)
  }

  hangUp(how: Break): void {
    this.#end(false)
    if (how === 'cancel') this.#request.destroy(new Error('cancelled'))
    else if (how === 'reset') reset(this.#socket)
    else this.#socket.destroy()
  }

  #overHttp1(method: string, path: string, headers: OutgoingHttpHeaders): Writable {
    const all = { connection: 'keep-alive', ...headers }
    return request({ method, path, headers: all, createConnection: () => this.#socket })
      .on('error', () => this.#end(false))
      .on('response', (response) => this.#read(response.statusCode!, response.headers, response, () => true))
      .on('upgrade', (response, socket, head) => {
        socket.unshift(head)
        this.#read(101, response.headers, socket, () => false)
        socket.on('data', () => Buffer.concat(this.#chunks).length >= GREETING_BYTES && this.#end(true))
      })
  }

  #overHttp2(method: string, path: string, headers: OutgoingHttpHeaders): Writable {
    const session = connectHttp2('http://localhost', { createConnection: () => this.#socket }).on('error', () => {})
    const stream = session.request({ ':method': method, ':path': path, ...headers })
    return stream
      .on('error', () => this.#end(false))
      .on('close', () => this.#end(false))
      .on('response', (head) => this.#read(head[':status']!, head, stream, () => !stream.rstCode))
  }

  #read(status: number, headers: IncomingHttpHeaders, body: Readable, isWhole: () => boolean): void {
    this.#head = { status, headers }
    body.on('data', (chunk) => {
      this.#chunks.push(chunk)
      this.#firstBytes.resolve()
    })
    body.on('error', () => this.#end(false)).on('end', () => this.#end(isWhole()))
  }

  #end(isWhole: boolean): void {
    const bytes = Buffer.concat(this.#chunks.splice(0))
    const body = bytes.length > 1_000 ? `${bytes.length} bytes, ${hash('sha1', bytes)}` : String(bytes)
    this.#answer.resolve({ ...this.#head, body: isWhole ? body : undefined })
    this.#firstBytes.resolve()
  }
}
