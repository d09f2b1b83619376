// What a single node loads, and that a serializer or compressor works at its first use. This file needs a process of its own.
import { registerHooks } from 'node:module'
import test from 'ava'

const loaded: string[] = []
registerHooks({
  load(url, context, next) {
    loaded.push(url)
    return next(url, context)
  }
})
const loadedOf = (pattern: RegExp) => loaded.filter((url) => pattern.test(url))

const { SingleNode } = await import('../../../tc-core/node/single-node.ts')
const { joinTracing } = await import('../../../plugin/telemetry/telemetry.ts')
const { Compressor, compress, decompress } = await import('../../../tc-core/wire/compression/compress.ts')
const { Codec } = await import('../../../tc-core/wire/messages/codes.ts')
const { fromSeata, newContext, toSeata } = await import('../../../tc-core/wire/serializers/serializer.ts')

test.serial('a single node loads no cluster code, serializer, compressor, other store or tracing', async (t) => {
  const logger = { debug() {}, info() {}, warn() {}, error() {} }
  const tracing = joinTracing({ traceKeep: '', traceSlow: 0, traceLimit: 1 }, {})
  const node = await SingleNode.open({ kv: 'memory:', cluster: 'c', name: 'n', fragments: 1, logger, tracing })
  await node.start()
  await node.stop(0)
  t.is(loadedOf(/single-node/).length, 1)
  t.deepEqual(loadedOf(/node_modules\/(@opentelemetry|protobufjs|seek-bzip|@napi-rs|hashring|lmdb|redis|@grpc)/), [])
  t.deepEqual(loadedOf(/tc-core\/cluster\/(admin|automation|leadership|peers|metadata\/(placement|group-log))/), [])
  t.deepEqual(loadedOf(/tc-core\/(link\/link-|storage\/(sqlite|lmdb|etcd|redis)|wire\/.*(zip|7z|lz4|protobuf))/), [])
})

test.serial('the first protobuf body and the first compressed body are converted synchronously', (t) => {
  const commit = Buffer.from('\0\x07\0\x03a:1\0\0', 'latin1')
  const protobuf = fromSeata(Codec.Protobuf, commit, newContext())
  t.true(protobuf.includes('GlobalCommitRequestProto'))
  t.deepEqual(toSeata(Codec.Protobuf, protobuf, newContext()), commit)
  for (const compressor of [Compressor.Zip, Compressor.SevenZ])
    t.deepEqual(decompress(compressor, compress(compressor, commit), 100), commit)
  t.is(loadedOf(/wire\/.*\/(zip|7z|protobuf)\.ts/).length, 3)
})
