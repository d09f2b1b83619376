// A way to a real server that breaks at a chosen step of each new connection, as a full, restarting or frozen server does.

import { once } from 'node:events'
import { type AddressInfo, connect, createServer, type Socket } from 'node:net'
import { reset } from './reset.ts'

/** `refuse` sends the server's own kind of error in place of an answer, and then closes. */
export const BREAKS = ['refuse', 'close', 'reset', 'silence'] as const
export type Break = (typeof BREAKS)[number]

const MYSQL_ERROR = Buffer.from('\xff\x10\x04Too many connections', 'latin1')
const POSTGRES_ERROR = Buffer.from('SFATAL\0C53300\0Msorry, too many clients already\0\0')

/** What a full server sends, given the answer that it replaces. */
export const REFUSALS = {
  mysql: (answer: Buffer) => Buffer.from([MYSQL_ERROR.length, 0, 0, answer[3]!, ...MYSQL_ERROR]),
  postgres: () => Buffer.from([0x45, 0, 0, 0, POSTGRES_ERROR.length + 4, ...POSTGRES_ERROR]),
  redis: () => Buffer.from('-ERR max number of clients reached\r\n'),
  http: () => Buffer.from('HTTP/1.1 503 Service Unavailable\r\ncontent-length: 0\r\n\r\n')
}

export async function brokenLogin(
  t: { teardown(then: () => unknown): void },
  port: number,
  refusal: (answer: Buffer) => Buffer
) {
  const sockets = new Set<Socket>()
  const server = createServer({ noDelay: true }, (near) => {
    const far = connect({ host: '127.0.0.1', port, noDelay: true })
    const { fault } = way
    let step = -1
    let isAsked = true
    let isBroken = false
    way.connections++
    sockets.add(near)
    near.on('error', () => {}).on('close', () => sockets.delete(near) && far.destroy())
    far.on('error', () => {}).on('close', () => isBroken || near.end())
    near.on('data', (bytes) => {
      isAsked = true
      if (!isBroken) far.write(bytes)
    })
    far.on('data', (bytes: Buffer) => {
      if (isBroken) return
      // An answer may come in several parts.
      if (isAsked) step++
      isAsked = false
      if (step !== fault?.step) return void near.write(bytes)
      isBroken = true
      way.broken++
      if (fault.how === 'refuse') near.end(refusal(bytes))
      if (fault.how === 'close') near.end()
      if (fault.how === 'reset') reset(near)
    })
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const way = {
    port: (server.address() as AddressInfo).port,
    /** For new connections: the server's answer with this number, counted from 0, does not arrive. Null: all is well. */
    fault: null as { readonly step: number; readonly how: Break } | null,
    connections: 0,
    /** How many connections have reached the fault. */
    broken: 0,
    /** Ends all open connections. */
    cut() {
      for (const socket of sockets) socket.destroy()
    }
  }
  t.teardown(() => {
    server.close()
    way.cut()
  })
  return way
}
