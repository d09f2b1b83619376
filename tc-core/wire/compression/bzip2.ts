// Unpacks bodies with Seata's "bzip2" compression.
import Bunzip from 'seek-bzip'

/** The first two bytes of every bzip2 stream, which Seata's Java classes omit. */
const BZ = Buffer.of(0x42, 0x5a)
/** Size of a stream without blocks. */
const EMPTY_BZIP2_BYTES = 12
/** Position of the digit that states the block size in units of 100,000 bytes. */
const BLOCK_SIZE = 3
const DIGIT_0 = 0x30
/**
 * Java always states the largest block size, and the decoder allocates memory for it, even for small bodies. So the
 * block size is reduced to 100,000 bytes for every 1,000 packed bytes.
 */
const PACKED_BYTES_PER_UNIT = 1000

export function unpackBzip2(body: Buffer, max: number): Buffer {
  if (body.length < EMPTY_BZIP2_BYTES) throw new RangeError('the bzip2 data is incomplete')
  const out: number[] = []
  const stream = {
    writeByte(byte: number): void {
      if (out.push(byte) > max) throw new Error(`it unpacks to more than ${max} bytes`)
    }
  }
  const whole = Buffer.concat([BZ, body])
  const maxDigit = DIGIT_0 + Math.ceil(body.length / PACKED_BYTES_PER_UNIT)
  whole[BLOCK_SIZE] = Math.min(whole[BLOCK_SIZE]!, maxDigit)
  Bunzip.decode(whole, stream)
  return Buffer.from(out)
}
