// The events of a request and its response come from the socket. This gives their listeners the right transaction.
import type { FastifyReply, FastifyRequest } from 'fastify'
import type { ManagedTransaction, Transactions } from '../transactions/transaction.ts'
import type { Race } from './race.ts'

const END_EVENTS: readonly unknown[] = ['finish', 'error', 'close']

/** The listeners of a body that is still arriving, such as a parser of uploads, are a part of the work. */
export function bindBodyEvents({ raw }: FastifyRequest, transaction: ManagedTransaction, race: Race): void {
  if (raw.readableEnded) return
  const { emit } = raw
  raw.emit = (...args: unknown[]) => transaction.enter(() => Reflect.apply(emit, raw, args))
  race.watchListeners(raw)
}

/** `onResponse` hooks listen to the end of the response. They are no part of the work, whatever its outcome. */
export function unbindEndEvents({ raw }: FastifyReply, transactions: Transactions): void {
  const { emit } = raw
  raw.emit = (...args: unknown[]) => {
    const call = () => Reflect.apply(emit, raw, args)
    return END_EVENTS.includes(args[0]) ? transactions.outside(call) : call()
  }
}
