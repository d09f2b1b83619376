// Lets a call survive the orderly end of an HTTP/2 connection, which nginx brings about after every 1,000 requests.
// The server then names the last request that it has read, and undici sends the later ones again.
import { type ClientHttp2Stream, constants, type Http2Session } from 'node:http2'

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
export function needsBuffer(origin: string, headers: Record<string, unknown>, body: unknown): boolean {
  const length = Object.entries(headers).find(([name]) => name.toLowerCase() === 'content-length')?.[1]
  const isGenerator = Object.prototype.toString.call(body) === '[object AsyncGenerator]'
  return isGenerator && origin.startsWith('https:') && Number(length) <= MAX_KEPT_BODY_BYTES
}
