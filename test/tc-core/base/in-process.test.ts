// Connections within one process behave as those over sockets do.
import type { ExecutionContext } from 'ava'
import test from 'ava'
import { connectingInProcess } from '../../../tc-core/base/in-process.ts'
import { type ByteStream, type Runtime, systemRuntime } from '../../../tc-core/base/runtime.ts'

const HOST = '127.0.0.1'

interface Connection {
  readonly near: ByteStream
  readonly far: ByteStream
}

async function connect(t: ExecutionContext, runtime: Runtime): Promise<Connection> {
  const accepted = Promise.withResolvers<ByteStream>()
  const server = runtime.server(accepted.resolve)
  const { port } = await server.listen(0, HOST)
  t.teardown(() => server.close())
  const near = runtime.connect({ host: HOST, port })
  near.on('error', () => {})
  await new Promise<void>((resolve) => near.on('connect', resolve))
  const far = await accepted.promise
  t.teardown(() => near.destroy())
  return { near, far }
}

/** What arrives until `length` bytes are there. */
function read(stream: ByteStream, length: number): Promise<string> {
  const chunks: Buffer[] = []
  let received = 0
  return new Promise((resolve) =>
    stream.on('data', (chunk) => {
      chunks.push(chunk)
      received += chunk.length
      if (received >= length) resolve(Buffer.concat(chunks).toString())
    })
  )
}

const closed = (stream: ByteStream) => new Promise<void>((resolve) => stream.on('close', resolve))

for (const [name, runtime] of [
  ['sockets', systemRuntime],
  ['the same process', connectingInProcess(systemRuntime)]
] as const) {
  test(`${name}: bytes arrive in both directions, also if their buffer is used again`, async (t) => {
    const { near, far } = await connect(t, runtime)
    const there = read(far, 10)
    const back = read(near, 3)
    const bytes = Buffer.from('first')
    near.write(bytes)
    if (near.writableLength === 0) bytes.fill('-')
    near.write(Buffer.from('later'))
    far.write(Buffer.from('yes'))
    t.is(await there, 'firstlater')
    t.is(await back, 'yes')
  })

  test(`${name}: what was written before an end arrives, and both ends are closed`, async (t) => {
    const { near, far } = await connect(t, runtime)
    const there = read(far, 4)
    const both = Promise.all([closed(near), closed(far)])
    near.write(Buffer.from('last'))
    near.end()
    t.is(await there, 'last')
    far.end()
    await both
    t.notThrows(() => near.write(Buffer.from('nobody reads this')))
  })

  test(`${name}: destroying one end closes the other`, async (t) => {
    const { near, far } = await connect(t, runtime)
    far.resume()
    const other = closed(far)
    near.destroy()
    await t.notThrowsAsync(other)
  })

  test(`${name}: a reader that pauses lets bytes wait, and the writer learns when they are read`, async (t) => {
    const { near, far } = await connect(t, runtime)
    // More than the operating system keeps for a connection.
    const length = 16 * 1024 * 1024
    const there = read(far, length)
    far.pause()
    near.write(Buffer.alloc(length, 'x'))
    await systemRuntime.sleep(0)
    t.true(near.writableLength > 0)
    const drained = new Promise<void>((resolve) => near.on('drain', resolve))
    far.resume()
    t.is((await there).length, length)
    await t.notThrowsAsync(drained)
    far.pause()
    t.is(near.writableLength, 0)
  })
}

test('a server that has closed is not reached any more, and others are reached over the network', async (t) => {
  const runtime = connectingInProcess(systemRuntime)
  const server = runtime.server(() => t.fail())
  const { port } = await server.listen(0, HOST)
  server.close()
  const refused = runtime.connect({ host: HOST, port })
  const error = await new Promise<NodeJS.ErrnoException>((resolve) => refused.on('error', resolve))
  t.is(error.code, 'ECONNREFUSED')
})

test('a connection to a server that closes in the same turn is closed', async (t) => {
  const runtime = connectingInProcess(systemRuntime)
  const server = runtime.server(() => t.fail())
  const { port } = await server.listen(0, HOST)
  const near = runtime.connect({ host: HOST, port })
  near.on('connect', () => t.fail())
  server.close()
  await t.notThrowsAsync(closed(near))
})
