// Decides which transactions a loss may have harmed, from the store and from what the halted processes remembered.

import { type KnownFragment, unpackTransactions } from '../../cluster/metadata/halt.ts'
import type { State } from '../../core/state/state.ts'
import { GlobalStatus } from '../../wire/messages/codes.ts'
import { fragmentOf } from '../../wire/xid.ts'

type Decision = 'commit' | 'rollback'

export interface Harmed {
  readonly xid: string
  /** What the store has of it. */
  readonly stored: Decision | 'undecided' | 'nothing'
  /** The decisions that were confirmed, as far as a process knew them. A log that has forked can have both. */
  readonly told: readonly Decision[]
}

const DECISIONS = new Map<number, Decision>(
  Object.entries(GlobalStatus).flatMap(([name, status]) =>
    /Commit|Rollback/.test(name) ? [[status, name.includes('Commit') ? 'commit' : 'rollback'] as const] : []
  )
)

/** Every open transaction counts: a process that has died may have changed it, and other fragments had its locks. */
export function harmedIn({ sessions, outcomes, fragment }: State, reports: readonly KnownFragment[]): Harmed[] {
  const known = Map.groupBy(reports.flatMap(unpackTransactions), ([xid]) => xid)
  const open = Array.from(sessions.values(), ({ xid }) => xid)
  return [...new Set([...open, ...reports.flatMap(({ xids }) => xids), ...known.keys()])].flatMap((xid) => {
    const session = sessions.get(xid)
    const status = session?.status ?? outcomes.get(xid)
    const stored = DECISIONS.get(status) ?? (status ? 'undecided' : 'nothing')
    const changes = known.get(xid) ?? []
    const told = [...new Set(changes.flatMap(([, , status]) => DECISIONS.get(status) ?? []))]
    const isIntact = !session && status !== 0 && told.every((decision) => decision === stored)
    // The others only had locks here, and their own fragment judges them.
    return isIntact || (!session && fragmentOf(xid) !== fragment) ? [] : { xid, stored, told }
  })
}
