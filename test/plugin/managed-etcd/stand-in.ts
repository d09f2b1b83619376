// A stand-in for a member of etcd: it answers the gRPC calls about members, and has no HTTP gateway.
import { once } from 'node:events'
import { createServer as createHttp2Server } from 'node:http2'
import { type AddressInfo, createServer } from 'node:net'
import { CALLS, type Call, encode } from '../../../plugin/managed-etcd/grpc.ts'
// The first call would load gRPC, which blocks a busy machine until the requests of other tests time out.
import '../../../tc-core/storage/etcd/member.ts'
import type { TestContext } from '../../support/context.ts'

/** Returns the answer to a call, or the text of a refusal. */
export type Answering = (call: Call) => object | string

/** Resolves with its address. */
export async function standInMember(t: TestContext, answering: Answering, port = 0): Promise<string> {
  const grpc = createHttp2Server((request, response) => {
    const call = request.resume().url.replace('/etcdserverpb.', '') as Call
    const answer = answering(call)
    if (typeof answer === 'string')
      return request.stream.respond({ 'grpc-status': 14, 'grpc-message': answer }, { endStream: true })
    response.addTrailers({ 'grpc-status': 0 })
    const message = encode(CALLS[call][1], answer)
    // gRPC puts a flag and the length before each message.
    const prefix = Buffer.alloc(5)
    prefix.writeUInt32BE(message.length, 1)
    response.setHeader('content-type', 'application/grpc')
    response.end(Buffer.concat([prefix, message]))
  })
  const server = createServer((socket) => {
    socket.on('error', () => {})
    socket.once('data', (first: Buffer) => {
      if (!first.toString().startsWith('PRI'))
        return void socket.end('HTTP/1.1 404 Not Found\r\nconnection: close\r\n\r\n')
      socket.pause().unshift(first)
      grpc.emit('connection', socket)
    })
  })
  t.teardown(() => server.close())
  await once(server.listen(port, '127.0.0.1'), 'listening')
  return `127.0.0.1:${(server.address() as AddressInfo).port}`
}
