// Opens a socket in steps that can be stacked: TCP, a tunnel, TLS.
import { connect, type Socket } from 'node:net'
import type { Address } from './address.ts'
import { untraced } from './untraced.ts'

/**
 * The receiver of the socket handles its errors. `host` is the one that was dialled, if it is not that of the address.
 */
export type Opened = (
  ...result: [error: null, socket: Socket, host?: string] | [error: NodeJS.ErrnoException, socket: null]
) => void

/** Calls `then` once and later, unless the returned function was called before, which gives up. */
export type OpenSocket = (address: Address, then: Opened) => () => void

/** An error of a step may tell operators what is set up wrongly. */
export interface Explained {
  readonly explanation?: string
}

/** How long a step may take (ms). */
const STEP_MS = 4_000

export const openTcp: OpenSocket = ({ host, port }, then) =>
  untraced(() => whenReady(connect({ host, port }), 'connect', then))

/** Calls `then` when `event` comes, or the connection has failed. Returns a function that gives up. */
export function whenReady(socket: Socket, event: string, then: Opened): () => void {
  socket.setNoDelay(true)
  const stopWaiting = () => {
    clearTimeout(timer)
    socket.off(event, onReady).off('error', fail).off('close', onClose)
  }
  const giveUp = () => {
    stopWaiting()
    socket.on('error', () => {}).destroy()
  }
  const fail = (error: NodeJS.ErrnoException) => {
    giveUp()
    then(error, null)
  }
  const onReady = () => {
    stopWaiting()
    then(null, socket)
  }
  const onClose = () => fail(new Error('the other side closed the connection'))
  const timer = setTimeout(() => fail(new Error(`no connection within ${STEP_MS} ms`)), STEP_MS).unref()
  socket.once(event, onReady).once('error', fail).once('close', onClose)
  return giveUp
}
