// The local address of a shared store: a Unix socket, or a named pipe on Windows.
import { once } from 'node:events'
import { chmodSync, renameSync, rmSync, statSync } from 'node:fs'
import type { Server } from 'node:net'
import { resolve } from 'node:path'

const isWindows = process.platform === 'win32'

export function addressOf(path: string): string {
  return isWindows ? `\\\\.\\pipe\\${resolve(path).replaceAll('\\', '-')}` : path
}

/**
 * Listens at `path`, also if a killed process has left its socket there. Only this user may connect. Returns a function
 * that removes the socket; until then a later process may have replaced it with its own, which stays.
 */
export async function listenAt(server: Server, path: string): Promise<() => void> {
  if (isWindows) {
    await once(server.listen(addressOf(path)), 'listening')
    return () => {}
  }
  // A rename replaces the old socket in one step, so clients find either the old one or one that is ready.
  const own = `${path}.${process.pid}`
  rmSync(own, { force: true })
  await once(server.listen(own), 'listening')
  chmodSync(own, 0o600)
  const { ino } = statSync(own)
  renameSync(own, path)
  return () => {
    if (statSync(path, { throwIfNoEntry: false })?.ino === ino) rmSync(path, { force: true })
  }
}
