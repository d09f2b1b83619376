// The marks of a transaction that has the status of a clean end, although its data may need a look.

/** Each has a text with its name, and an explanation. */
export const END_MARKS = /** @type {const} */ (['givenUp', 'unconfirmed'])

/** @typedef {{ givenUp?: boolean | undefined, unconfirmed?: boolean | undefined }} Marked */

/** @param {Marked} transaction */
export const marksOf = (transaction) => END_MARKS.filter((mark) => transaction[mark])

/** The more serious of its marks, if it has any. @param {Marked} transaction */
export const markOf = (transaction) => END_MARKS.find((mark) => transaction[mark])

/** @param {Marked} transaction */
export const markTone = ({ givenUp, unconfirmed }) => (givenUp ? 'bad' : unconfirmed ? 'warn' : undefined)
