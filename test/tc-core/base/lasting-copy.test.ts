// Lasting copies keep their bytes, and share no memory with short-lived buffers.
import test from 'ava'
import { lastingCopy } from '../../../tc-core/base/lasting-copy.ts'

test('copies of any size keep their bytes while the original changes and others are made', (t) => {
  const sizes = [0, 1, 0, 8_191, ...Array(20).fill(8_192), 8_193, 65_536, 1_000_000, 7]
  const copies = sizes.map((size, i) => {
    const original = Buffer.alloc(size, i + 1)
    const copy = lastingCopy(original)
    original.fill(0)
    return copy
  })
  for (const [i, copy] of copies.entries()) t.true(copy.equals(Buffer.alloc(sizes[i], i + 1)), `copy ${i}`)
})

test('small copies keep little more memory than they take, whatever else is allocated', (t) => {
  const kept = new Set<ArrayBufferLike>()
  for (let i = 0; i < 1_000; i++) {
    kept.add(lastingCopy(Buffer.allocUnsafe(3_000).subarray(0, 300)).buffer)
  }
  const bytes = [...kept].reduce((sum, { byteLength }) => sum + byteLength, 0)
  t.true(bytes < 500_000, `${bytes} bytes for 300,000`)
})
