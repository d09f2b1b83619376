// Compresses the history. Takes place in Node's thread pool, because the event loop has transactions to serve.
import { promisify } from 'node:util'
import { deflate, inflate } from 'node:zlib'

export interface Packer {
  pack(bytes: Buffer): Promise<Buffer>
  /** Rejects if the bytes are damaged, or would unpack to more than `max` bytes. */
  unpack(bytes: Buffer, max: number): Promise<Buffer>
}

/** Higher levels save a few percent of the space, and take twice the time. */
export const LEVEL = 3

export const threadPoolPacker: Packer = {
  pack: async (bytes) => promisify(deflate)(bytes, { level: LEVEL }),
  unpack: async (bytes, max) => promisify(inflate)(bytes, { maxOutputLength: max })
}
