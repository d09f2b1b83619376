// The events of a request come from the socket. This gives their listeners the right transaction.
import type { FastifyRequest } from 'fastify'
import type { ManagedTransaction } from '../transactions/transaction.ts'
import type { Race } from './race.ts'

/** The listeners of a body that is still arriving, such as a parser of uploads, are a part of the work. */
export function bindBodyEvents({ raw }: FastifyRequest, transaction: ManagedTransaction, race: Race): void {
  if (raw.readableEnded) return
  const { emit } = raw
  raw.emit = (...args: unknown[]) => transaction.enter(() => Reflect.apply(emit, raw, args))
  race.watchListeners(raw)
}
