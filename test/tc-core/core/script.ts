// Helpers for scripted worlds: three fragments in which messages arrive when the test says so. The home of a row is its key modulo three.

import { homeMessages } from '../../../tc-core/core/model/lock-messages.ts'
import type { Settings } from '../../../tc-core/core/step/settings.ts'
import type { Transaction } from './clients.ts'
import type { Answer } from './harness.ts'
import { type Packet, World, type WorldOptions } from './world-of-fragments.ts'

export function scripted(options: WorldOptions = {}, settings: Partial<Settings> = {}): World {
  return new World(1, { ...options, scripted: true, settings })
}

/** Begins a transaction. */
export function open(w: World, fragment: number, timeout = 60_000): Transaction {
  const transaction = w.clients.transaction(fragment)
  transaction.begin(timeout)
  w.settle()
  return transaction
}

/** Registers an AT branch, which must get its rows. Returns its id. */
export function holds(w: World, transaction: Transaction, rows: readonly string[]): bigint {
  const register = transaction.register(rows)
  w.settle()
  if (register.state !== 'holds') throw new Error(register.answer?.msg)
  return register.answer!.branchId!
}

/** Matches messages between fragments by name. */
export function named(...names: string[]): (packet: Packet) => boolean {
  const codes = homeMessages.schemas.filter((table) => names.includes(table.name)).map((table) => table.code as number)
  if (codes.length !== names.length) throw new Error(`no such message: ${names}`)
  return (packet) => packet.kind === 'home-message' && codes.includes(packet.bytes[0]!)
}

/** The names of the messages in flight, in order. */
export function onTheWay(w: World): string[] {
  return w.net.flatMap((packet) => (packet.kind === 'home-message' ? [homeMessages.find(packet.bytes[0]!)!.name] : []))
}

/** Loses the messages that match. */
export function lose(w: World, fits: (packet: Packet) => boolean): void {
  w.net = w.net.filter((packet) => !fits(packet))
}

/** Sends a client's request to the fragment's leader, delivers everything, and returns the answer. */
export function ask(
  w: World,
  fragment: number,
  message: { type: number; [field: string]: unknown },
  proposed = ''
): Answer {
  let answer: Answer | null = null
  w.clients.ask(fragment, message, proposed, (got) => {
    answer = got
  })
  w.settle()
  if (!answer) throw new Error('no answer')
  return answer
}

/** The current or final status of a transaction, as a repeated rollback returns it. The transaction must be decided. */
export function status(w: World, { fragment, xid }: Transaction): number {
  return ask(w, fragment, { type: 9, xid, extraData: '' }).globalStatus!
}

/** Number of rows that are locked at this fragment. */
export function locked(w: World, fragment: number): number {
  return w.leader(fragment).core.state.locks.count
}
