// Parses an operator's request. It may have been written by hand, so every field is checked.
import {
  ACTIONS,
  type Action,
  type ActionName,
  type Actor,
  type RowName,
  takesOutcome
} from '../../operator/operator.ts'
import type { Refusal } from './possible.ts'

/** Without an actor, only the plan is wanted. Without an action, the hold is to end. */
export type Order =
  { readonly action: Action; readonly actor: Actor | null } | { readonly action: null; readonly actor: Actor }

type Fields = Readonly<Record<string, unknown>>

const BRANCH = /^-?\d{1,19}$/

/** Returns the order, or why it cannot be read. */
export function readOrder(json: string): Order | Refusal {
  const { ask, action, actor } = fieldsOf(parse(json))
  if (ask !== 'plan' && ask !== 'act' && ask !== 'end-hold') return invalid('ask must be plan, act or end-hold')
  const read = ask === 'end-hold' ? null : readAction(fieldsOf(action))
  if (Array.isArray(read)) return read
  if (read && ask === 'plan') return { action: read, actor: null }
  const { by, reason } = fieldsOf(actor)
  if (!isText(by) || !isText(reason)) return invalid('an action needs who acts (by), and why (reason)')
  return { action: read, actor: { by, reason } }
}

function parse(json: string): unknown {
  try {
    return JSON.parse(json)
  } catch {
    return null
  }
}

function fieldsOf(value: unknown): Fields {
  return typeof value === 'object' && value !== null ? (value as Fields) : {}
}

function isText(value: unknown): value is string {
  return typeof value === 'string' && value.trim() !== ''
}

function readAction({ action, xid, branch, outcome, row }: Fields): Action | Refusal {
  if (!ACTIONS.includes(action as ActionName)) return invalid(`action must be one of ${ACTIONS.join(', ')}`)
  if (!isText(xid)) return invalid('xid is missing')
  const named = { action: action as ActionName, xid }
  if (action === 'skip' && outcome === undefined) return named
  if (takesOutcome(named.action)) {
    if (outcome !== 'committed' && outcome !== 'rolled-back')
      return invalid(`${action} needs an outcome: committed or rolled-back`)
    if (action !== 'mark' || branch === undefined) return { ...named, outcome }
    if (!(typeof branch === 'string' && BRANCH.test(branch))) return invalid('branch must be the id of a branch')
    return { ...named, outcome, branch }
  }
  if (action !== 'release') return named
  const { resource, table, key } = fieldsOf(row)
  if (!isText(resource) || !isText(table) || !isText(key))
    return invalid('release needs a row: resource, table and key')
  return { ...named, row: { resource, table, key } satisfies RowName }
}

function invalid(text: string): Refusal {
  return ['invalid', text]
}
