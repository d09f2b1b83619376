// Ports for tests. Those for servers that are restarted on the same port are below the range of ephemeral ports, so that no connection takes them in between.

import { randomInt } from 'node:crypto'
import { once } from 'node:events'
import { type AddressInfo, createServer, type Server } from 'node:net'
import type { TestContext } from './context.ts'

const LOWEST = 10_240
/** The ports that servers derive from a given one: the next one in the chart, and steps of 1,000 for a managed etcd and Seata's console. */
const OFFSETS = [0, 1, 1_000, 2_000, 3_000, 4_000]
/** Listening at this offset tells other test processes that the ports are in use, also while their server is down. */
const RESERVED = 4_001

/** Returns a port of 127.0.0.1 that is free, as are those derived from it. No other test gets them until this test file has ended. */
export async function freePort(): Promise<number> {
  for (;;) {
    // No two of these have a derived port in common.
    const port = LOWEST + randomInt(4) * 5_000 + randomInt(500) * 2
    const reservation = await listen(port + RESERVED)
    if (!reservation) continue
    reservation.unref()
    if ((await Promise.all(OFFSETS.map((offset) => isFree(port + offset)))).every(Boolean)) return port
  }
}

async function isFree(port: number): Promise<boolean> {
  const server = await listen(port)
  if (server) await once(server.close(), 'close')
  return server !== null
}

/** Resolves with null if the port is taken. */
function listen(port: number): Promise<Server | null> {
  return new Promise((resolve) => {
    const server = createServer((socket) => socket.destroy())
    server.once('error', () => resolve(null))
    server.listen(port, '127.0.0.1', () => resolve(server))
  })
}

/** `host:port` of a server that closes every connection at once, for tests of what nobody answers. */
export async function silentServer(t: TestContext): Promise<string> {
  const server = (await listen(0))!
  t.teardown(() => server.close())
  return `127.0.0.1:${(server.address() as AddressInfo).port}`
}
