// A gRPC connection on a socket whose reads and writes the test controls. It measures the memory of its whole worker.
import { EventEmitter, once } from 'node:events'
import { setImmediate } from 'node:timers/promises'
import test, { type ExecutionContext } from 'ava'
import type { ClientStream } from '../../../../gateway/clients/transports/client-stream.ts'
import { OPENING } from '../../../../gateway/clients/transports/frame-repair.ts'
import { GrpcConnection } from '../../../../gateway/clients/transports/grpc-connection.ts'
import type { ByteStream } from '../../../../tc-core/base/runtime.ts'
import { BranchCommit } from '../../../../tc-core/wire/messages/index.ts'
import { Http2Type, http2Frame, PATH } from '../../../client/grpc.ts'
import { frameOf } from '../../../client/raw.ts'
import { collectGarbage } from '../../../support/garbage.ts'

const END_HEADERS = 4
const UNKNOWN_TYPE = 99
const REQUEST = {
  ':method': 'POST',
  ':scheme': 'http',
  ':authority': 'seata',
  ':path': PATH,
  'content-type': 'application/grpc'
}
const STATUS_200 = Buffer.of(0x88)

/** It is full after its first large write. */
class SlowSocket extends EventEmitter {
  pause() {}
  resume() {}
  end = () => this.emit('close')
  destroy = () => this.emit('close')
  write = ({ length }: Buffer) => length < 10_000 || !this.emit('full')
}

async function open(t: ExecutionContext): Promise<{ socket: SlowSocket; stream: ClientStream }> {
  const socket = new SlowSocket()
  t.teardown(() => void socket.destroy())
  const literals = Object.entries(REQUEST).map((pair) => pair.map((text) => String.fromCharCode(text.length) + text))
  const headers = Buffer.from(literals.map((pair) => `\0${pair.join('')}`).join(''))
  const first = Buffer.concat([OPENING, http2Frame(Http2Type.Headers, 1, headers, END_HEADERS)])
  const stream = await new Promise<ClientStream>((accept) => {
    new GrpcConnection(socket as unknown as ByteStream, first, { refusal: () => null, accept, used() {}, failed() {} })
  })
  return { socket, stream }
}

test("Java's headers in the middle of a large call end the stream, and not the process", async (t) => {
  const { socket, stream } = await open(t)
  const [full, closed] = [once(socket, 'full'), new Promise<void>((resolve) => stream.on('close', resolve))]
  const applicationData = 'x'.repeat(200_000)
  const call = { type: BranchCommit.code, xid: 'a:1:1', branchId: 1n, branchType: 1, resourceId: 'r', applicationData }
  stream.write(frameOf(call, { id: 1 }))
  await full
  const updates = [0, 1].map((id) => http2Frame(Http2Type.WindowUpdate, id, Buffer.of(0, 1, 0, 0)))
  socket.emit('data', Buffer.concat(updates))
  await setImmediate()
  socket.emit('data', http2Frame(Http2Type.Headers, 1, STATUS_200, END_HEADERS))
  socket.emit('drain')
  await t.notThrowsAsync(closed)
})

test('a connection fails once, even if more bad bytes arrive before its socket has closed', (t) => {
  const socket = new SlowSocket()
  t.teardown(() => void socket.emit('close'))
  socket.destroy = () => true
  const errors: unknown[] = []
  const owner = { refusal: () => null, accept() {}, used() {}, failed: (error: unknown) => void errors.push(error) }
  new GrpcConnection(socket as unknown as ByteStream, OPENING, owner)
  const tooLarge = http2Frame(Http2Type.Data, 1, Buffer.alloc(100_000))
  socket.emit('data', tooLarge)
  socket.emit('data', tooLarge)
  t.is(errors.length, 1)
})

test.serial('the unread bytes of a paused stream do not keep the packets in which they came', async (t) => {
  const { socket, stream } = await open(t)
  stream.pause()
  const ignored = http2Frame(UNKNOWN_TYPE, 0, Buffer.alloc(16_000))
  const packet = Buffer.concat([http2Frame(Http2Type.Data, 1, Buffer.of(0)), ignored, ignored, ignored])
  const before = bufferBytes()
  for (let i = 0; i < 300; i++) {
    socket.emit('data', packet)
    await setImmediate()
  }
  t.true(bufferBytes() - before < 100 * packet.length)
})

function bufferBytes(): number {
  collectGarbage()
  return process.memoryUsage().arrayBuffers
}
