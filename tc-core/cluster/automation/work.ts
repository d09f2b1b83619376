// Estimates what fragments and tables cost a node, in requests and lock messages per second.

import type { FragmentLoad, TableLoad } from '../../link/link-frames.ts'
import { isSameTable, type TableName } from '../../link/lock-layout.ts'

/** A branch of another fragment locks its rows and frees them. */
const MESSAGES_OF_BRANCH = 2
/** Begin, one branch, end. */
const SMALLEST_TRANSACTION = 3

/** What the fragment's leader has really used (percent). More work on other nodes does not help one that waits for a core. */
export function cpuOf({ busy, cpu = busy }: FragmentLoad): number {
  return cpu
}

export function workOf({ requests, lockMessages = 0 }: FragmentLoad): number {
  return requests + lockMessages
}

/** The part of that work which follows a table when it moves. That includes all that its transactions do, if they begin at its home. */
export function workOfTable({ first, others }: TableLoad, load: FragmentLoad): number {
  const forOthers = MESSAGES_OF_BRANCH * (load.tables ?? []).reduce((sum, table) => sum + table.others, 0)
  const ofTransaction = (workOf(load) - forOthers) / Math.max(load.begins ?? 0, first, 1)
  return Math.max(SMALLEST_TRANSACTION, ofTransaction) * first + MESSAGES_OF_BRANCH * others
}

function loadsOf(table: TableName, loads: Iterable<FragmentLoad>): TableLoad[] {
  return [...loads].flatMap(({ tables = [] }) => tables.filter((one) => isSameTable(one, table)))
}

/** The branches per second that lock rows of a table. Those that ask several homes count at each. */
export function rateOf(table: TableName, loads: Iterable<FragmentLoad>): number {
  return loadsOf(table, loads).reduce((sum, { first, others }) => sum + first + others, 0)
}

/** The rows of a table that are locked per second. */
export function rowsOf(table: TableName, loads: Iterable<FragmentLoad>): number {
  return loadsOf(table, loads).reduce((sum, { rows }) => sum + rows, 0)
}
