// Lets a call survive the orderly end of an HTTP/2 connection, which nginx brings about after every 1,000 requests.
// The server then names the last request that it has read, and undici sends the later ones again.
import { type ClientHttp2Stream, constants, type Http2Session } from 'node:http2'
import { setImmediate } from 'node:timers/promises'

type Body = AsyncGenerator<Uint8Array>

/** The longest body that is kept in memory, so that undici can send it again. */
export const MAX_KEPT_BODY_BYTES = 1024 * 1024

/** What the server of each connection has said in its GOAWAY frame, if it has sent one. */
const goAways = new WeakMap<Http2Session, { lastStreamId?: number }>()

/** Returns a function that tells whether the server has declared that it will never process this request. */
export function watchStream(stream: ClientHttp2Stream): () => boolean {
  const session = stream.session!
  const goAway = goAways.get(session) ?? {}
  if (!goAways.has(session)) session.prependListener('goaway', (_code, id) => (goAway.lastStreamId = id))
  goAways.set(session, goAway)
  // After a GOAWAY, undici closes streams with REFUSED_STREAM itself, so that code no longer proves anything.
  return () =>
    goAway.lastStreamId === undefined
      ? stream.rstCode === constants.NGHTTP2_REFUSED_STREAM
      : stream.id! > goAway.lastStreamId
}

/** `fetch` passes every body as a generator, even a short text. Undici can send that only once, unlike a buffer. */
export function needsBuffer(origin: string, headers: Record<string, unknown>, body: unknown): body is Body {
  if (!origin.startsWith('https:')) return false
  const length = Object.entries(headers).find(([name]) => name.toLowerCase() === 'content-length')?.[1]
  return Object.prototype.toString.call(body) === '[object AsyncGenerator]' && Number(length) <= MAX_KEPT_BODY_BYTES
}

/** Only a body that is in memory becomes a buffer. Waiting for a slow one would hide aborts and early answers. */
export async function bufferIfReady(body: Body): Promise<Buffer | Body> {
  const chunks: Uint8Array[] = []
  const nextTurn = setImmediate()
  for (let bytes = 0; ;) {
    const next = body.next()
    const step = await Promise.race([next, nextTurn])
    if (step?.done) return Buffer.concat(chunks)
    bytes += step?.value.byteLength ?? Infinity
    if (bytes > MAX_KEPT_BODY_BYTES) return resume(chunks, next, body)
    chunks.push(step!.value)
  }
}

async function* resume(read: Uint8Array[], next: Promise<IteratorResult<Uint8Array>>, rest: Body): Body {
  yield* read
  const { done, value } = await next
  if (!done) yield value
  yield* rest
}
