// Compresses the history. This runs in Node's thread pool, because the event loop has transactions to serve.
import { promisify } from 'node:util'
import { createInflate, deflate, inflate } from 'node:zlib'

export interface Packer {
  pack(bytes: Buffer): Promise<Buffer>
  /** Rejects if the bytes are damaged, or would unpack to more than `max` bytes. */
  unpack(bytes: Buffer, max: number): Promise<Buffer>
  /** Like `unpack`, but needs little memory. Each chunk is valid only until the next is asked for. */
  unpackInChunks?(bytes: Buffer): AsyncIterable<Buffer>
}

/** Higher levels save a few percent of the space, and take twice the time. */
export const LEVEL = 3

/** Each chunk takes a turn of the event loop, and is searched in less than a millisecond. */
const CHUNK_BYTES = 256 * 1024

/**
 * Frees a chunk at once. The garbage collector would let tens of megabytes pile up, and writing to fresh memory doubles
 * the time.
 */
function free({ buffer }: Buffer): void {
  if (buffer instanceof ArrayBuffer && buffer.byteLength === CHUNK_BYTES) buffer.transfer(0)
}

export const threadPoolPacker: Packer = {
  pack: async (bytes) => promisify(deflate)(bytes, { level: LEVEL }),
  unpack: async (bytes, max) => promisify(inflate)(bytes, { maxOutputLength: max }),
  async *unpackInChunks(bytes) {
    let last: Buffer | undefined
    for await (const chunk of createInflate({ chunkSize: CHUNK_BYTES }).end(bytes)) {
      yield (last = chunk as Buffer)
      // zlib goes on writing to a buffer that is not full.
      if (chunk.length === CHUNK_BYTES) free(chunk)
    }
    if (last) free(last)
  }
}
