// The options that say which transactions are traced; see docs/tracing.md.
import type { Option } from './option.ts'

const MAX = Number.MAX_SAFE_INTEGER

export const TRACE_OPTIONS = [
  {
    key: 'traceKeep',
    type: 'string',
    holds: 'words',
    default: 'rollback,timeout,slow',
    pattern: '^(none|(rollback|timeout|slow)(,(rollback|timeout|slow))*)$',
    form: 'none, or some of rollback,timeout,slow',
    doc: 'Transactions that are traced even if sampling leaves them out, from the moment at which they roll back, time out or turn out to be slow.'
  },
  {
    key: 'traceLimit',
    type: 'integer',
    default: 100,
    minimum: 0,
    maximum: MAX,
    doc: 'Maximum number of traced transactions for each second and process. Further transactions are not traced at all. The same limit applies separately to traceKeep.'
  },
  {
    key: 'traceSlow',
    unit: 'ms',
    type: 'integer',
    default: 10_000,
    minimum: 1,
    maximum: MAX,
    doc: 'Duration in ms from which traceKeep treats a transaction as slow.'
  }
] as const satisfies readonly Option[]
