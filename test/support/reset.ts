// Resets a TCP connection, unless it is closing already: after such a reset, Node.js spins when the process should end.
import type { Socket } from 'node:net'

export const reset = (socket: Socket): Socket => (socket.writable ? socket.resetAndDestroy() : socket.destroy())
