// Damaged gRPC against a live coordinator: recorded connections of real clients, with some frames or messages changed.
import { connect } from 'node:net'
import { setTimeout as sleep } from 'node:timers/promises'
import { envelopesIn, Http2Type, http2Frame, http2Frames, withPrefix } from '../client/grpc.ts'
import { grpcCaptures } from '../golden/grpc.ts'
import type { Mutator } from './mutate.ts'

const PREFACE_BYTES = 24
const FRAMES_A_CONNECTION = 20
/** Pauses only vary which frames arrive together. */
const MAX_PAUSE_MS = 20
const HTTP2_TYPES = 11

const RECORDED = [...grpcCaptures('seata-go'), ...grpcCaptures('java-2.6.0')].map(({ client }) => {
  const bytes = Buffer.concat(client)
  const frames = http2Frames().push(bytes.subarray(PREFACE_BYTES))
  return { preface: bytes.subarray(0, PREFACE_BYTES), frames: frames.slice(0, FRAMES_A_CONNECTION) }
})

/** Most changes keep the lengths of the outer layers right, so that they reach the inner ones. */
function damaged(frame: Buffer, mutator: Mutator): Buffer {
  const [type, flags, stream, payload] = [frame[3]!, frame[4]!, frame[8]!, frame.subarray(9)]
  const kind = mutator.draw(60)
  if (kind === 0) return mutator.damage(frame)
  if (kind === 1) return http2Frame(type, stream, mutator.damage(payload), flags)
  if (kind === 2) return http2Frame(mutator.draw(HTTP2_TYPES), mutator.draw(6), payload, mutator.draw(256))
  if (kind === 3)
    return Buffer.concat([frame, http2Frame(Http2Type.Reset, stream, Buffer.of(0, 0, 0, mutator.draw(9)))])
  if (kind < 16 && type === Http2Type.Data)
    return http2Frame(type, stream, withPrefix(mutator.damage(payload.subarray(5))))
  return frame
}

/** Sends one connection, and ends or resets it. Resolves with the number of frames sent, and what came back. */
export async function sendDamagedGrpc(port: number, mutator: Mutator): Promise<{ sent: number; received: Buffer }> {
  const { preface, frames } = RECORDED[mutator.draw(RECORDED.length)]!
  // Most connections register first, so that their damaged requests are read.
  const intact = mutator.draw(4) === 0 ? 0 : frames.findIndex((frame) => frame[3] === Http2Type.Data) + 1
  const pieces = frames
    .slice(intact)
    .map((frame) => ({ bytes: damaged(frame, mutator), pauses: mutator.draw(3) === 0 }))
  const resets = mutator.draw(4) === 0
  const received: Buffer[] = []
  const socket = connect({ port, host: '127.0.0.1', noDelay: true }).on('error', () => {})
  const closed = new Promise((resolve) => socket.on('close', resolve))
  socket.setMaxListeners(0)
  socket.on('data', (chunk: Buffer) => received.push(chunk)).write(Buffer.concat([preface, ...frames.slice(0, intact)]))
  const reaction = () => Promise.race([closed, new Promise((resolve) => socket.once('data', resolve))])
  do await reaction()
  while (intact > 0 && !socket.destroyed && envelopesIn(Buffer.concat(received)).length === 0)
  for (const { bytes, pauses } of pieces) {
    socket.write(bytes)
    if (pauses) await Promise.race([reaction(), sleep(MAX_PAUSE_MS)])
  }
  if (resets && !socket.destroyed && socket.writable) socket.resetAndDestroy()
  else socket.end()
  await closed
  return { sent: frames.length, received: Buffer.concat(received) }
}
