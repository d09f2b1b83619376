// Estimates what fragments and tables cost a node, in requests and lock messages per second.

import { isSameTable, type TableName } from '../../homes/lock-layout.ts'
import type { FragmentLoad, TableLoad } from '../../link/link-frames.ts'

/** A branch of another fragment sends two messages: one locks its rows, and one frees them. */
const MESSAGES_OF_BRANCH = 2
/** The requests of the smallest transaction: a begin, one branch, and the end. */
const SMALLEST_TRANSACTION = 3

/**
 * The CPU time that the fragment's leader has really used (percent). Time spent waiting for a core is left out, because
 * moving work to other nodes would not help with that.
 */
export function cpuOf({ cpu }: FragmentLoad): number {
  return cpu
}

export function workOf({ requests, lockMessages }: FragmentLoad): number {
  return requests + lockMessages
}

/**
 * The part of a fragment's work that follows a table when it moves. That includes all work of the transactions that
 * begin at the table's home.
 */
export function workOfTable({ first, others }: TableLoad, load: FragmentLoad): number {
  const forOthers = MESSAGES_OF_BRANCH * load.tables.reduce((sum, table) => sum + table.others, 0)
  const ofTransaction = (workOf(load) - forOthers) / Math.max(load.begins, first, 1)
  return Math.max(SMALLEST_TRANSACTION, ofTransaction) * first + MESSAGES_OF_BRANCH * others
}

function loadsOf(table: TableName, loads: Iterable<FragmentLoad>): TableLoad[] {
  return [...loads].flatMap(({ tables }) => tables.filter((one) => isSameTable(one, table)))
}

/** The branches per second that lock rows of a table. Those that ask several homes count at each. */
export function rateOf(table: TableName, loads: Iterable<FragmentLoad>): number {
  return loadsOf(table, loads).reduce((sum, { first, others }) => sum + first + others, 0)
}

/** The rows of a table that are locked per second. */
export function rowsOf(table: TableName, loads: Iterable<FragmentLoad>): number {
  return loadsOf(table, loads).reduce((sum, { rows }) => sum + rows, 0)
}
