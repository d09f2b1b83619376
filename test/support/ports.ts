// Ports for tests. Those for servers that are restarted on the same port are below the range of ephemeral ports, so that no connection takes them in between.

import { once } from 'node:events'
import { type AddressInfo, createServer } from 'node:net'
import type { TestContext } from './context.ts'

const LOWEST = 10_240
const COUNT = 22_000

/** Returns a free port of 127.0.0.1. */
export async function freePort(): Promise<number> {
  for (;;) {
    const port = LOWEST + Math.floor(Math.random() * COUNT)
    if (await isFree(port)) return port
  }
}

/** A port that the system has chosen, for a server that has to be told its port. */
export async function systemPort(): Promise<number> {
  const server = createServer()
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const { port } = server.address() as AddressInfo
  await once(server.close(), 'close')
  return port
}

export function isFree(port: number): Promise<boolean> {
  return new Promise((resolve) => {
    const server = createServer()
    server.once('error', () => resolve(false))
    server.listen(port, '127.0.0.1', () => server.close(() => resolve(true)))
  })
}

/** `host:port` of a server that closes every connection at once, for tests of what nobody answers. */
export async function silentServer(t: TestContext): Promise<string> {
  const server = createServer((socket) => socket.destroy())
  t.teardown(() => server.close())
  await once(server.listen(0, '127.0.0.1'), 'listening')
  return `127.0.0.1:${(server.address() as AddressInfo).port}`
}
