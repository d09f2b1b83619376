// Stands in for the few parts of a server that need a real machine. See load.ts.
import type { HttpAnswer, HttpRequest } from '../../tc-core/base/http-client.ts'
import type { OpenSocket } from '../../tc-core/base/open-socket.ts'
import { systemRuntime } from '../../tc-core/base/runtime.ts'
import type { Storage } from '../../tc-core/storage/common/port.ts'
import { Host } from './host.ts'
import { socketOf } from './socket.ts'

export const warmUp = async (): Promise<number> => 0

export function openStorage(url: string): Promise<Storage> {
  return Host.current.site.store.open(Host.current, url)
}

export function httpRequest(url: string, request: HttpRequest): Promise<HttpAnswer> {
  return Host.current.site.web.request(Host.current, url, request)
}

/** Peers dial each other directly, as with the option peerLink. */
export class Tunnels {
  seataServer = systemRuntime.server
  linkServer = systemRuntime.server
  start = async () => {}
  stop = () => {}
  addressOf = () => undefined
  tried = ({ link }: { link: string }) => link
  open = openTcp
}

export const openTcp: OpenSocket = (address, then) => {
  const host = Host.current
  const stream = host.connect(address)
  // On the simulated network, a hello may arrive before 'connect', when nobody listens for it yet.
  stream.pause()
  let isOver = false
  stream.on('error', (error) => isOver || then(Object.assign(error, { syscall: 'connect' }), null))
  stream.on('connect', () => {
    isOver = true
    stream.resume()
    then(null, host.hasTls ? socketOf(stream) : (stream as never))
  })
  return () => void stream.destroy()
}
