// The search among live transactions reads a limited number at once, and goes on where it has stopped.
import test from 'ava'
import { READ_AT_ONCE, searchLive } from '../../../../tc-core/core/inspect/search.ts'
import type { Cursor } from '../../../../tc-core/operator/operator.ts'
import { EPOCH_MS } from '../../../../tc-core/wire/xid.ts'
import { slowTest } from '../../../support/slow-test.ts'
import { led, session } from '../../history/sessions.ts'

/** The number of results in each answer. Three transactions begin in each millisecond. */
function pagesOf(count: number, search: string, limit: number, isLate = false): number[] {
  const view = { ...led(), isLate: () => isLate }
  for (let n = 1; n <= count; n++) {
    const one = session({ n, begun: EPOCH_MS + Math.ceil(n / 3) })
    view.state.sessions.set(one.xid, one)
  }
  const pages: number[] = []
  let after: Cursor | undefined
  do {
    const slices = searchLive(view, { ask: 'transactions', filter: { search }, limit, ...(after && { after }) }, 0)
    let step = slices.next()
    while (!step.done) step = slices.next()
    pages.push(step.value.items.length)
    after = step.value.next
  } while (after)
  return pages
}

test('a full page and the end of the time leave nothing out', (t) => {
  t.deepEqual(pagesOf(9, 'tx', 4), [4, 4, 1])
  t.deepEqual(pagesOf(9, 'tx', 100, true), [3, 3, 3])
})

slowTest('the oldest of very many transactions is in a later answer', (t) => {
  t.deepEqual(pagesOf(2 * READ_AT_ONCE + 1, 'orders:1', 100), [0, 1])
})
