// Describes what happens in a random walk: which messages arrive, and what the logs get.

import type { AnyMessage } from '../../../tc-core/base/schema.ts'
import { type Effect, effects } from '../../../tc-core/core/model/effects.ts'
import { homeMessages, readHomeMessage } from '../../../tc-core/core/model/lock-messages.ts'
import { schemaOf } from '../../../tc-core/wire/messages/index.ts'
import type { Packet } from './world-of-fragments.ts'

export function describeEffect(effect: Effect): string {
  return `${effects.find(effect.type)!.name} ${fieldsOf(effect)}`
}

export function describePacket(packet: Packet): string {
  switch (packet.kind) {
    case 'request': {
      const { ask, term, isRetry: again } = packet.sending
      return `request ${describe(ask.message)} ${again ? 'comes again' : 'comes'} to fragment ${packet.to}, term ${term}`
    }
    case 'answer': {
      const { ask, term } = packet.sending
      return `answer to ${describe(ask.message)} of term ${term}: ${fieldsOf(packet.answer)}`
    }
    case 'home-message': {
      const message = readHomeMessage(packet.bytes)!
      const name = homeMessages.find(message.type)!.name
      return `${name} from fragment ${packet.from}, term ${packet.term}, to fragment ${packet.to}: ${fieldsOf(message)}`
    }
    case 'call':
      return `an RM is told to ${packet.call.kind} branch ${packet.call.branchId} of ${packet.call.xid}`
    case 'called':
      return `fragment ${packet.to} hears ${packet.branchStatus} of the ${packet.call.kind} of branch ${packet.call.branchId}`
  }
}

function describe(message: AnyMessage): string {
  return `${schemaOf(message.type)!.name} ${fieldsOf(message)}`
}

/** All fields except the type, which the name tells, and empty ones. */
function fieldsOf({ type: _, ...fields }: AnyMessage): string {
  const told = Object.entries(fields).filter(([, value]) => value !== '' && value !== undefined)
  return JSON.stringify(Object.fromEntries(told), (_key, value) => (typeof value === 'bigint' ? `${value}` : value))
}
