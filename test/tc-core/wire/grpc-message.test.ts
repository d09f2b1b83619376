// Seata's gRPC messages as frames, and back.
import test from 'ava'
import { Writer } from '../../../tc-core/base/bytes.ts'
import { FrameReader } from '../../../tc-core/wire/frame.ts'
import { frameToGrpc, grpcToFrame } from '../../../tc-core/wire/grpc-message.ts'
import { decode, encode, withPrefix } from '../../client/grpc.ts'

test('id, type, compressor, traceparent and body survive the way through a frame', (t) => {
  const headMap = { 'codec-type': '40', 'compress-type': '7', traceparent: `00-${'1'.repeat(32)}-${'2'.repeat(16)}-01` }
  const message = { id: -5, messageType: 2, headMap, body: Buffer.from('body') }
  const [frame, back] = [new Writer(), new Writer()]
  grpcToFrame(frame, withPrefix(encode(message)))
  new FrameReader(
    (read) => frameToGrpc(back, read),
    () => {}
  ).push(frame.written)
  t.like(decode(back.written.subarray(5)), message)
})
