// Puts transactions with the same trouble into one row of a table.

/**
 * @import { TransactionSummary } from '../../../../tc-core/operator/operator.ts'
 * @typedef {{ key: string, count: number, first: TransactionSummary }} Group transactions with the same trouble;
 * `first` is the oldest
 */

/**
 * Groups transactions by their status, application, name and trouble. Numbers in the trouble are ignored, because they
 * differ from one transaction to the next.
 * @param {readonly TransactionSummary[]} transactions the oldest first
 * @returns {Group[]}
 */
export function grouped(transactions) {
  /** @type {Map<string, Group>} */
  const groups = new Map()
  for (const one of transactions) {
    const key = JSON.stringify([one.status, one.application, one.name, one.trouble.replace(/\d+/g, '#')])
    const group = groups.get(key)
    if (group) group.count++
    else groups.set(key, { key, count: 1, first: one })
  }
  return [...groups.values()]
}
