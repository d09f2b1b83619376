// Calls functions at the end of this turn of the event loop, in order. There may be thousands, and a callback of the
// runtime for each would cost more than their work.
import type { Clock } from '../base/runtime.ts'

export function deferredCalls(clock: Pick<Clock, 'defer'>): (then: () => void) => void {
  let waiting: (() => void)[] = []
  const callAll = () => {
    const due = waiting
    waiting = []
    for (const then of due) then()
  }
  return (then) => {
    if (waiting.push(then) === 1) clock.defer(callAll)
  }
}
