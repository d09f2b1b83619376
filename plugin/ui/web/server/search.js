// Runs a search. The server answers after a second or two, and says where to go on.
import { useEffect, useRef, useState } from 'preact/hooks'
import { kept } from '../state/place.js'
import { isNamed } from './found.js'
import { Failure, get } from './http.js'
import { useRetry } from './live.js'

/**
 * @import { PAGE } from '../../../../gateway/operations/operations.ts'
 * @typedef {import('../../../../tc-core/base/json-schema.ts').TypeOf<typeof PAGE>} Page
 * @typedef {Page & { nextNamed?: string | null | undefined }} Results nextNamed: `next` of the search in labels alone
 */

/** After so many results or requests, the user decides whether to go on. */
const RESULTS = 100
const REQUESTS = 20

/** After Back, the results are those that the user has left. @param {string} text */
export function useSearch(text) {
  const [place] = useState(kept)
  const [data, setData] = useState(/** @type {Results | null} */ (place.get(text) ?? null))
  const [error, setError] = useState(/** @type {Failure | null} */ (null))
  const [busy, setBusy] = useState(data === null)
  const running = useRef(/** @type {AbortController | null} */ (null))
  const goOn = async () => {
    running.current?.abort()
    const { signal } = (running.current = new AbortController())
    setBusy(true)
    setError(null)
    try {
      let all = data
      /** @type {(after: string | null | undefined, limit: number, named?: true) => Promise<Page>} */
      const read = (after, limit, named) => {
        const query = { search: text, limit: String(limit), ...(after && { after }), ...(named && { named: 'true' }) }
        return get(`api/v1/transactions?${new URLSearchParams(query)}`, signal)
      }
      const show = (/** @type {Results} */ results) => {
        setData(results)
        place.set(text, results)
        return results
      }
      let named = RESULTS
      for (let i = 0, left = RESULTS; i < REQUESTS && left > 0 && all?.next !== null; i++) {
        const page = await read(all?.next, left)
        left -= page.items.length
        named -= page.items.filter(isNamed).length
        all = show(all ? joined(all, page) : page)
      }
      // Matches in labels come first, however many newer ones there are elsewhere.
      for (let i = 0; i < REQUESTS && named > 0 && all?.next && all.nextNamed !== null; i++) {
        const page = await read(all.nextNamed ?? all.next, named, true)
        named -= page.items.length
        all = show({ ...joined(all, page), next: all.next, searched: all.searched, nextNamed: page.next })
      }
    } catch (problem) {
      if (signal.aborted) return
      setError(problem instanceof Failure ? problem : new Failure(0, String(problem)))
    }
    setBusy(false)
  }
  useEffect(() => {
    if (data === null) goOn()
    return () => running.current?.abort()
  }, [])
  useRetry(error, goOn)
  return { data, error, busy, goOn }
}

/**
 * Joins two pages of results. A later page does not make up for a fragment that was unavailable, or a transaction that
 * was searched only in part.
 * @param {Results} before
 * @param {Page} page
 * @returns {Results}
 */
function joined(before, page) {
  const { since = null, gaps = [] } = page.searched ?? {}
  const earlier = before.searched?.gaps.filter(({ kind }) => !gaps.some((one) => one.kind === kind)) ?? []
  // The search in labels runs ahead, and the other one finds the same again.
  const items = new Map([...before.items, ...page.items].map((one) => [one.xid, one]))
  return {
    ...before,
    ...page,
    searched: { since, gaps: [...gaps, ...earlier] },
    items: [...items.values()].sort((a, b) => b.begun - a.begun),
    unavailable: [...new Set([...before.unavailable, ...page.unavailable])],
    reasons: [...new Set([...(before.reasons ?? []), ...(page.reasons ?? [])])]
  }
}
