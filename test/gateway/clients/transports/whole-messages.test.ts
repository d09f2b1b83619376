// What is held back so that gRPC messages stay whole, and when it is given up.
import test from 'ava'
import { WholeMessages } from '../../../../gateway/clients/transports/whole-messages.ts'
import { withPrefix } from '../../../client/grpc.ts'

const message = (bytes: number) => withPrefix(Buffer.alloc(bytes - 5))
const sizes = (payloads: Buffer[] | null) => payloads?.map(({ length }) => length)

function twoStreams(): WholeMessages {
  const messages = new WholeMessages()
  for (const stream of [1, 3]) messages.open(stream)
  return messages
}

test('two streams together hold back at most one frame, and the one that needs more is passed on', (t) => {
  const messages = twoStreams()
  const large = message(12_000)
  t.deepEqual(sizes(messages.cut(1, Buffer.concat([message(10), large.subarray(0, 9_000)]), true)), [10])
  t.deepEqual(sizes(messages.cut(3, large.subarray(0, 9_000), true)), [9_000])
  t.is(messages.cut(3, large.subarray(9_000), true), null)
  t.deepEqual(sizes(messages.cut(1, large.subarray(9_000), true)), [12_000])
  t.deepEqual(sizes(messages.cut(1, large.subarray(0, 11_000), true)), [])
})

test('a message above the size of a frame leaves in several', (t) => {
  const messages = twoStreams()
  const large = message(20_000)
  t.deepEqual(sizes(messages.cut(1, large.subarray(0, 10_000), true)), [])
  t.deepEqual(sizes(messages.cut(1, large.subarray(10_000), true)), [16_384, 3_616])
})

test('nothing is held back from a client with a small window, and a stream that ends gives its room back', (t) => {
  const messages = twoStreams()
  const start = message(16_000).subarray(0, 15_000)
  t.deepEqual(sizes(messages.cut(1, start.subarray(0, 100), false)), [100])
  for (let stream = 5; stream < 3_000; stream += 2) {
    messages.open(stream)
    t.deepEqual([sizes(messages.cut(stream, start, true)), sizes(messages.release(stream))], [[], [15_000]])
  }
})
