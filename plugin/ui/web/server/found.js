// The order of the results of a search, on its page and in its exports.

/** @import { TransactionSummary } from '../../../../tc-core/operator/operator.ts' */

/**
 * An id or a label names its transaction, whereas a row or an argument may have the same number by chance.
 * @param {TransactionSummary} transaction
 */
export const isNamed = ({ match }) => ['xid', 'trace', 'label'].includes(match?.field ?? '')

/** @param {readonly TransactionSummary[]} items the newest first */
export const namedFirst = (items) => items.toSorted((a, b) => Number(isNamed(b)) - Number(isNamed(a)))
