// The events of a request come from the socket. This gives their listeners the right transaction.
import type { FastifyRequest } from 'fastify'
import type { ManagedTransaction } from '../transactions/transaction.ts'
import { noteChunk } from './graphql-request.ts'
import type { Race } from './race.ts'

/** The listeners of a body that is still arriving, such as a parser of uploads, are a part of the work. */
export function bindBodyEvents(request: FastifyRequest, transaction: ManagedTransaction, race: Race): void {
  const { raw } = request
  if (raw.readableEnded) return
  const { emit } = raw
  raw.emit = (...args: unknown[]) => {
    if (args[0] === 'data') noteChunk(request, args[1] as Buffer)
    return transaction.enter(() => Reflect.apply(emit, raw, args))
  }
  race.watchListeners(raw)
}
