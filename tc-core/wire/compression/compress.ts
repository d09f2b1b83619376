// The compressors for bodies, by their byte in the frame.
import zlib, { constants, deflateSync, gunzipSync, gzipSync, inflateSync } from 'node:zlib'
import { lazy } from '../../base/lazy.ts'
import { MAX_SLOW_UNPACKED_BYTES } from '../../base/limits.ts'

const zip = lazy<typeof import('./zip.ts')>(import.meta, './zip.ts')
const sevenZip = lazy<typeof import('./7z.ts')>(import.meta, './7z.ts')
const bzip2 = lazy<typeof import('./bzip2.ts')>(import.meta, './bzip2.ts')
const lz4 = lazy<typeof import('./lz4.ts')>(import.meta, './lz4.ts')

/** The compressor byte of a frame. Seata removed 7z from its clients in 1.8. */
export const Compressor = { None: 0, Gzip: 1, Zip: 2, SevenZ: 3, Bzip2: 4, Lz4: 5, Deflater: 6, Zstd: 7 } as const

interface Algorithm {
  /**
   * If missing, answers are sent uncompressed. That is fine because clients check the compressor byte of each frame.
   */
  compress?(body: Uint8Array): Buffer
  /** Throws if the data is invalid, or as soon as it unpacks to more than `max` bytes. */
  decompress(body: Buffer, max: number): Buffer
}

const algorithms: readonly (Algorithm | undefined)[] = Object.assign([] as (Algorithm | undefined)[], {
  [Compressor.Gzip]: {
    compress: (b) => gzipSync(b),
    decompress: (b, maxOutputLength) => gunzipSync(b, { maxOutputLength })
  },
  [Compressor.Zip]: { compress: (b) => zip().packZip(b), decompress: (b, max) => zip().unpackZip(b, max) },
  [Compressor.SevenZ]: {
    compress: (b) => sevenZip().pack7z(b),
    decompress: (b, max) => sevenZip().unpack7z(b, Math.min(max, MAX_SLOW_UNPACKED_BYTES))
  },
  [Compressor.Bzip2]: { decompress: (b, max) => bzip2().unpackBzip2(b, Math.min(max, MAX_SLOW_UNPACKED_BYTES)) },
  [Compressor.Lz4]: { decompress: (b, max) => lz4().unpackLz4(b, max) },
  [Compressor.Deflater]: {
    compress: (b) => deflateSync(b),
    decompress: (b, maxOutputLength) => inflateSync(b, { maxOutputLength })
  },
  [Compressor.Zstd]: {
    // Java's decoder up to 2.5 requires the content size in the header.
    compress: (b) => zlib.zstdCompressSync(b, { params: { [constants.ZSTD_c_contentSizeFlag]: 1 } }),
    decompress: (b, maxOutputLength) => zlib.zstdDecompressSync(b, { maxOutputLength })
  }
} satisfies Record<number, Algorithm>)

export function isKnownCompressor(compressor: number): boolean {
  return compressor === Compressor.None || algorithms[compressor] !== undefined
}

/** Whether this compressor can pack bodies, not only unpack them. */
export function canCompress(compressor: number): boolean {
  return algorithms[compressor]?.compress !== undefined
}

export function compress(compressor: number, body: Uint8Array): Uint8Array {
  return algorithms[compressor]?.compress?.(body) ?? body
}

/** Throws if the data is invalid or unpacks to more than `maxBytes`. */
export function decompress(compressor: number, body: Uint8Array, maxBytes: number): Buffer {
  const algorithm = algorithms[compressor]
  if (!algorithm) throw new Error(`compressor ${compressor} is not known`)
  return algorithm.decompress(Buffer.from(body.buffer, body.byteOffset, body.length), maxBytes)
}
