// Requests that a dialog makes for the user: whether one is under way, and what went wrong.
import { useState } from 'preact/hooks'
import { Failure } from '../server/http.js'
import { t, visible } from '../texts/text.js'

/** With these the server, or a proxy, says that it got no answer itself. */
const NO_ANSWER = [0, 502, 504]

/**
 * @param {unknown} problem
 * @param {boolean} isChange whether the request may have changed something
 */
function textOf(problem, isChange) {
  const code = problem instanceof Failure ? problem.code : 0
  if (NO_ANSWER.includes(code) && isChange) return t('act.unsure')
  return code === 0 ? t('error.offline') : visible(/** @type {Failure} */ (problem).message)
}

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
  return { busy, error, ask }
}
