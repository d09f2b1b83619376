// A write buffer never changes bytes that its stream still refers to.
import test from 'ava'
import { WriteBuffer } from '../../../tc-core/base/write-buffer.ts'
import { random } from '../core/random.ts'

test('all bytes arrive, however late the stream takes them', (t) => {
  const chance = random(1)
  const held: Uint8Array[] = []
  const received: number[] = []
  const take = (count: number) => received.push(...held.splice(0, count).flatMap((bytes) => [...bytes]))
  const buffer = new WriteBuffer({
    write(bytes) {
      held.push(bytes)
      take(chance.below(2))
    },
    get writableLength() {
      return held.length
    }
  })
  const sent = Array.from({ length: 256 }, (_, n) => n)
  for (const n of sent) {
    buffer.writer.u8(n)
    buffer.flush()
    take(chance.below(3))
  }
  take(held.length)
  t.deepEqual(received, sent)
})

test('memory is used again, unless it has grown too much', (t) => {
  const buffer = new WriteBuffer({ write() {}, writableLength: 0 }, 4096)
  const { writer } = buffer
  const isKept = [100, 5_000].map((bytes) => {
    buffer.writer.room(bytes)
    buffer.flush()
    return buffer.writer === writer
  })
  t.deepEqual(isKept, [true, false])
})
