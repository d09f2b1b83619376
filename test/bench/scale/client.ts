// The least that a TM or RM needs, on any runtime: requests, heartbeats, and success for every call of phase two.
import type { Address } from '../../../tc-core/base/address.ts'
import { Reader, Writer } from '../../../tc-core/base/bytes.ts'
import { every, type Runtime } from '../../../tc-core/base/runtime.ts'
import { FrameReader, writeFrame } from '../../../tc-core/wire/frame.ts'
import { BranchStatus, Codec, MessageType } from '../../../tc-core/wire/messages/codes.ts'
import * as m from '../../../tc-core/wire/messages/index.ts'
import type { Message } from '../../sim/client.ts'

const DIALECT = { version: 1, shortMsg: false } as const
const HEARTBEAT_MS = 3_000
const DONE: Readonly<Record<number, number>> = {
  [m.BranchCommit.code]: BranchStatus.PhaseTwo_Committed,
  [m.BranchRollback.code]: BranchStatus.PhaseTwo_Rollbacked
}

export interface Client {
  ask(message: Message): Promise<Message>
  close(): void
}

/** @param serve does the work of phase two, and then calls `answer`, with a status if it has failed */
export function connect(
  runtime: Runtime,
  address: Address,
  serve = (answer: (status?: number) => void, _xid: string) => answer()
): Client {
  const stream = runtime.connect(address)
  const waiting = new Map<number, (answer: Message) => void>()
  const body = new Writer(512)
  const out = new Writer(4096)
  let lastId = 0
  const flush = () => {
    stream.write(Buffer.from(out.written))
    out.pos = 0
  }
  const send = (messageType: number, id: number, message?: Message) => {
    if (out.pos === 0) runtime.defer(flush)
    body.pos = 0
    if (message) m.writeBody(body, message, DIALECT)
    writeFrame(out, { version: 1, messageType, codec: Codec.Seata, compressor: 0, id }, body.written)
  }
  const stopHeartbeats = every(runtime, HEARTBEAT_MS, () => send(MessageType.Ping, ++lastId))
  const receive = (id: number, message: Message) => {
    const { type, xid, branchId } = message
    const branchStatus = DONE[type]
    if (branchStatus)
      return serve(
        (status = branchStatus) =>
          send(MessageType.Response, id, { type: type + 1, resultCode: 1, xid, branchId, branchStatus: status }),
        xid
      )
    if (type === m.UndoLogDelete.code) return
    waiting.get(id)?.(message)
    waiting.delete(id)
  }
  const reader = new FrameReader(
    ({ bytes, bodyStart, bodyEnd, id }) => {
      if (bodyStart < bodyEnd) receive(id, m.readBody(new Reader(bytes, bodyStart, bodyEnd), DIALECT))
    },
    () => {}
  )
  stream.on('data', (chunk) => reader.push(chunk))
  stream.on('error', () => {})
  return {
    ask: (message) =>
      new Promise((resolve) => {
        waiting.set(++lastId, resolve)
        send(MessageType.Request, lastId, message)
      }),
    close() {
      stopHeartbeats()
      stream.destroy()
    }
  }
}
