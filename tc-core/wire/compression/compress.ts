// The compressors for bodies, by their byte in the frame.
import zlib, { constants, deflateSync, gunzipSync, gzipSync, inflateSync } from 'node:zlib'
import Bunzip from 'seek-bzip'
import { MAX_SLOW_UNPACKED_BYTES } from '../../base/limits.ts'
import { pack7z, unpack7z } from './7z.ts'
import { unpackLz4 } from './lz4.ts'
import { packZip, unpackZip } from './zip.ts'

/** The compressor byte of a frame. Seata removed 7z from its clients in 1.8. */
export const Compressor = { None: 0, Gzip: 1, Zip: 2, SevenZ: 3, Bzip2: 4, Lz4: 5, Deflater: 6, Zstd: 7 } as const

interface Algorithm {
  /** If missing, answers are sent uncompressed. That is fine because clients check the compressor byte of each frame. */
  compress?(body: Uint8Array): Buffer
  /** Throws if the data is invalid, or as soon as it unpacks to more than `max` bytes. */
  decompress(body: Buffer, max: number): Buffer
}

const algorithms: readonly (Algorithm | undefined)[] = Object.assign([] as (Algorithm | undefined)[], {
  [Compressor.Gzip]: {
    compress: (b) => gzipSync(b),
    decompress: (b, maxOutputLength) => gunzipSync(b, { maxOutputLength })
  },
  [Compressor.Zip]: { compress: packZip, decompress: unpackZip },
  [Compressor.SevenZ]: {
    compress: pack7z,
    decompress: (b, max) => unpack7z(b, Math.min(max, MAX_SLOW_UNPACKED_BYTES))
  },
  [Compressor.Bzip2]: { decompress: (b, max) => unpackBzip2(b, Math.min(max, MAX_SLOW_UNPACKED_BYTES)) },
  [Compressor.Lz4]: { decompress: unpackLz4 },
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

/** The first two bytes of every bzip2 stream, which Seata's Java classes omit. */
const BZ = Buffer.of(0x42, 0x5a)
/** Size of a stream without blocks. */
const EMPTY_BZIP2_BYTES = 12
/** Position of the digit that states the block size in units of 100,000 bytes. */
const BLOCK_SIZE = 3
const DIGIT_0 = 0x30
/**
 * Java always states the largest block size, and the decoder allocates memory for it, even for small bodies. So the block size is reduced to 100,000
 * bytes for every 1,000 packed bytes.
 */
const BYTES_A_BLOCK_SIZE = 1000

function unpackBzip2(body: Buffer, max: number): Buffer {
  if (body.length < EMPTY_BZIP2_BYTES) throw new RangeError('the bzip2 data is incomplete')
  const out: number[] = []
  const stream = {
    writeByte(byte: number): void {
      if (out.push(byte) > max) throw new Error(`it unpacks to more than ${max} bytes`)
    }
  }
  const whole = Buffer.concat([BZ, body])
  const room = DIGIT_0 + Math.ceil(body.length / BYTES_A_BLOCK_SIZE)
  whole[BLOCK_SIZE] = Math.min(whole[BLOCK_SIZE]!, room)
  Bunzip.decode(whole, stream)
  return Buffer.from(out)
}
