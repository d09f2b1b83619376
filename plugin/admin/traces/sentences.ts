// The sentences that name the cause of a trace. The console has them in Chinese too.
import type { Cause } from './views.ts'

export const SENTENCES = {
  commit: '{resource} took {part} of {total} ms to commit',
  rollback: '{resource} took {part} of {total} ms to roll back',
  retried: '{resource} took {part} of {total} ms, with retries after {error}',
  application: '{application} spent {part} of {total} ms on its own work',
  after: '{application} spent {part} of {total} ms on its own work, the longest after registering {resource}',
  gateway: 'The gateway and the network took {part} of {total} ms',
  delay: 'Waiting for its turn at a hot row took {part} of {total} ms',
  leader: 'Waiting for a leader took {part} of {total} ms',
  lost: 'Waiting for a leader took {part} of {total} ms, because {node} was lost',
  coordinator: 'The coordinator took {part} of {total} ms',
  java: 'The Java server took {part} of {total} ms',
  store: 'The store took {part} of {total} ms',
  locks: 'Waiting for row locks took {part} of {total} ms',
  row: 'Waiting for the row {row} took {part} of {total} ms',
  unknown: '{part} of {total} ms passed in spans that are missing',
  outline: '{part} of {total} ms passed in {application}, or in requests that were not sampled',
  conflict: 'Rolled back because the row {row} was locked by {holder}',
  locked: 'Rolled back because a row of {resource} was locked',
  timeout: 'Timed out: {application} did not decide within {total} ms',
  requested: '{application} asked for the rollback',
  stuck: '{resource} has not finished phase two: {error}',
  refused: 'The begin was refused: {error}'
} as const

/** With about three digits, or all before the point. */
export const msText = (ms: number): string =>
  ms.toLocaleString('en', { maximumFractionDigits: ms < 1 ? 2 : ms < 100 ? 1 : 0 })

export function sentence(code: keyof typeof SENTENCES, values: Record<string, string>): Cause {
  return { code, values, text: SENTENCES[code].replace(/\{(\w+)\}/g, (_, name) => values[name] || '?') }
}
