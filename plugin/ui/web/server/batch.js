// Carries out an action on the transactions of a preview. It sends a few at a time, so that it can stop between two
// requests, and still knows the result for each transaction.
import { post } from './http.js'

/**
 * @typedef {{ xid: string, refused: string | null }} Line the result for one transaction
 * @typedef {{ action: string, filter?: object, xids?: readonly string[] }} Batch
 */

/** Transactions in one request. */
const STEP = 16
/** The timeout of one request, whose actions may each wait for a new leader (ms). */
const STEP_MS = 60_000

/**
 * @param {Batch} batch
 * @param {string} [after] `next` of the preview before
 */
export const previewOf = (batch, after) =>
  post(
    'api/v1/act',
    { ...batch, dryRun: true, ...(batch.filter && { inBatches: true, after }) },
    { timeoutMs: STEP_MS }
  )

/**
 * The phrase of a preview, for another number of transactions.
 * @param {string} confirm
 * @param {number} count
 */
export const phraseFor = (confirm, count) => confirm.replace(/\d+$/, String(count))

/**
 * @param {Batch & { xids: readonly string[], by: string, reason: string }} batch
 * @param {{ confirmed: string | null, stop: AbortSignal, tell: (lines: Line[]) => void }} options confirmed: the phrase
 * with which the user has accepted that data can become wrong. tell: gets the results of each request
 */
export async function carryOut(batch, { confirmed, stop, tell }) {
  for (let i = 0; i < batch.xids.length && !stop.aborted; i += STEP) {
    const xids = batch.xids.slice(i, i + STEP)
    const confirm = confirmed !== null && { confirm: phraseFor(confirmed, xids.length) }
    tell(linesOf(await post('api/v1/act', { ...batch, xids, ...confirm }, { timeoutMs: STEP_MS })))
  }
}

/**
 * Parses the answer, which has a line of JSON for each transaction. An answer with one line arrives already parsed.
 * @param {any} answer
 * @returns {Line[]}
 */
function linesOf(answer) {
  if (typeof answer !== 'string') return [answer]
  const lines = answer.split('\n').filter(Boolean)
  return lines.map((line) => JSON.parse(line))
}
