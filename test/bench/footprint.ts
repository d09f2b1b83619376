// `npm run bench:footprint`: compares the memory that is reserved for each kind of transaction with the heap that it really takes.
import { DEFAULT_LIMITS } from '../../tc-core/base/limits.ts'
import { Fragment } from '../../tc-core/core/fragment.ts'
import { State } from '../../tc-core/core/state/state.ts'
import { BEGIN_TIME, fill, runTimers, SETTINGS, TIMEOUT_MS, xidOf } from '../memory/fill.ts'
import { KINDS, type Kind } from '../memory/kinds.ts'
import { collectGarbage } from '../support/garbage.ts'

/** Just above a power of two, where the tables of maps are half empty. */
const COUNT = 8_500

function heap(): number {
  collectGarbage()
  return process.memoryUsage().heapUsed
}

/** Bytes per transaction. */
function measure(kind: Kind, rm: 'away' | 'silent') {
  const before = heap()
  const each = (bytes: number) => Math.round(bytes / COUNT)
  const state = new State(0, DEFAULT_LIMITS)
  fill(state, kind, COUNT)
  const { objects, reserved } = state.footprint
  const open = heap() - before
  while (state.objects > 0) state.packIdle(Number.POSITIVE_INFINITY)
  for (let i = 0; i < COUNT; i++) for (const map of [state.sessions, state.locks.owners]) map.get(xidOf(i))
  const unpacked = heap() - before
  const fragment = new Fragment(state, SETTINGS)
  fragment.lead(BEGIN_TIME)
  runTimers(fragment, BEGIN_TIME + TIMEOUT_MS + 1, rm === 'away' ? 1 : 60, rm)
  const stuck = heap() - before
  if (fragment.state.sessions.size !== COUNT) throw new Error('transactions have ended')
  return {
    objects: each(objects),
    open: each(open),
    unpacked: each(unpacked),
    all: each(objects + reserved),
    stuck: each(stuck)
  }
}

const rows = (Object.keys(KINDS) as Kind[]).map((kind) => {
  const { objects, open, unpacked, all, stuck } = measure(kind, 'away')
  const silent = measure(kind, 'silent').stuck
  if (Math.max(stuck, silent) > all) process.exitCode = 1
  return [kind, { estimate: objects, open, unpacked, 'with reserve': all, 'RM away': stuck, 'RM silent': silent }]
})
console.table(Object.fromEntries(rows))
