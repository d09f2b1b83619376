// Requests that a dialog makes for the user: whether one is under way, and what went wrong.
import { useState } from 'preact/hooks'
import { Failure } from '../server/http.js'
import { fromServer } from '../texts/server-text.js'
import { t, visible } from '../texts/text.js'

/**
 * The codes for a request without an answer: 0 if we got none, and 502 or 504 if the server or a proxy got none itself.
 */
const NO_ANSWER = [0, 502, 504]

/**
 * @param {unknown} problem
 * @param {boolean} isChange whether the request may have changed something
 */
function textOf(problem, isChange) {
  const code = problem instanceof Failure ? problem.code : 0
  if (NO_ANSWER.includes(code) && isChange) return t('act.unsure')
  return code === 0 ? t('error.offline') : visible(fromServer(/** @type {Failure} */ (problem).message))
}

/**
 * Whether the same request may succeed soon, for example when a fragment has a leader again.
 * @param {unknown} problem
 */
const isTemporary = (problem) => !(problem instanceof Failure) || [...NO_ANSWER, 503].includes(problem.code)
const AGAIN_MS = 1_000

export function useRequest() {
  const [busy, setBusy] = useState(false)
  const [error, setError] = useState('')
  /**
   * @param {() => Promise<void>} work
   * @param {boolean} [isChange]
   */
  const ask = async (work, isChange = false) => {
    setBusy(true)
    setError('')
    try {
      await work()
    } catch (problem) {
      setError(textOf(problem, isChange))
    }
    setBusy(false)
  }
  /**
   * Repeats a request that changes nothing until there is an answer, and shows meanwhile why there is none. Returns a
   * function that ends this.
   * @template T
   * @param {() => Promise<T>} request
   * @param {(answer: T) => void} take
   */
  const keepAsking = (request, take) => {
    let isWanted = true
    const attempt = async () => {
      if (!isWanted) return
      try {
        take(await request())
        setError('')
      } catch (problem) {
        setError(textOf(problem, false))
        if (isTemporary(problem)) setTimeout(attempt, AGAIN_MS)
      }
    }
    attempt()
    return () => {
      isWanted = false
    }
  }
  return { busy, error, ask, keepAsking }
}
