// The body of an upstream's answer. It can be read ahead of the decision, and still be passed on as a stream.
import type { ClientHttp2Stream } from 'node:http2'
import { Readable } from 'node:stream'
import { arrayBuffer, blob, buffer, json, text } from 'node:stream/consumers'
import type { UpstreamResponse } from './reply-from.ts'
import { discard } from './response.ts'

/** The fields that an `onResponse` hook expects on a stream of node:http. Some are set only at the end of the body. */
const SOURCE_FIELDS = [
  'statusMessage',
  'httpVersion',
  'rawHeaders',
  'headersDistinct',
  'trailers',
  'rawTrailers',
  'complete',
  'socket'
]

export class UpstreamBody extends Readable {
  readonly #source: Readable
  /** What has arrived, and is not passed on yet. */
  readonly #chunks: Buffer[] = []
  #length = 0
  #received = 0
  #end: 'complete' | Error | undefined
  #wake = () => {}
  readonly statusCode: number
  readonly headers: UpstreamResponse['headers']

  constructor({ statusCode, headers, stream }: UpstreamResponse) {
    super()
    this.#source = stream
    this.statusCode = statusCode
    this.headers = headers
    for (const name of SOURCE_FIELDS)
      if (name in stream) Object.defineProperty(this, name, { get: () => Reflect.get(stream, name) })
    // Iterators and Fastify take an HTTP/2 stream for broken if it has arrived completely before they begin to read.
    stream.on('data', (chunk: Buffer) => {
      stream.pause()
      this.#chunks.push(chunk)
      this.#length += chunk.length
      this.#received += chunk.length
      this.#wake()
    })
    stream.on('end', () => this.#finish(this.#wasReset ? new Error('the stream was reset') : 'complete'))
    stream.on('error', (error) => this.#finish(error))
    stream.on('close', () => this.#end || this.#finish(new Error('the stream was closed early')))
  }

  /** Node.js ends an HTTP/2 stream without an error if the stream is cancelled or loses its connection. */
  get #wasReset(): boolean {
    const { rstCode, sentHeaders } = this.#source as Partial<ClientHttp2Stream>
    if (!sentHeaders) return false
    const hasBody = sentHeaders[':method'] !== 'HEAD' && ![204, 304].includes(this.statusCode)
    return Boolean(rstCode) || (hasBody && this.#received < Number(this.headers['content-length']))
  }

  #finish(end: 'complete' | Error): void {
    this.#end ??= end
    this.#wake()
  }

  /** Waits for more than `limit` bytes, or for the end. */
  async #fill(limit: number): Promise<void> {
    while (this.#length <= limit && !this.#end) {
      this.#source.resume()
      await new Promise<void>((resolve) => (this.#wake = resolve))
    }
  }

  /** Resolves with the whole body, or with undefined as soon as the body is longer than `limit`. */
  async readAhead(limit: number): Promise<Buffer | undefined> {
    await this.#fill(limit)
    if (this.#end && this.#end !== 'complete') throw this.#end
    return this.#length > limit ? undefined : Buffer.concat(this.#chunks)
  }

  override _read(): void {
    void this.#fill(0)
      .then(() => {
        const bytes = Buffer.concat(this.#chunks.splice(0))
        this.#length = 0
        if (bytes.length > 0) this.push(bytes)
        else if (this.#end === 'complete') this.push(null)
        else this.destroy(this.#end)
      })
      .catch((error) => this.destroy(error))
  }

  override _destroy(error: Error | null, done: (error: Error | null) => void): void {
    if (!this.#end) {
      this.#finish(new Error('the answer is no longer needed'))
      discard(this.#source)
    }
    done(error)
  }

  // The methods that an `onResponse` hook expects on a stream of undici.
  readonly text = (): Promise<string> => text(this)
  readonly json = (): Promise<unknown> => json(this)
  readonly bytes = (): Promise<Uint8Array> => buffer(this)
  readonly arrayBuffer = (): Promise<ArrayBuffer> => arrayBuffer(this)
  readonly blob = (): Promise<unknown> => blob(this)
  readonly dump = async (): Promise<void> => discard(this)

  get body(): unknown {
    return Readable.toWeb(this)
  }
}
