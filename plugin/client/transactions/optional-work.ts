// A run of `mayFail`, and which code it covers.
//
// The async context alone cannot tell that for a handle, because a queue may start a required job in the context of an
// optional one. Taking a required call for optional commits a wrong order, whereas the opposite mistake only rolls a
// good one back. So a handle that was bound elsewhere is covered only if the call stack shows `mayFail` as its caller.

export interface OptionalWork {
  /** The transaction in which it was called. One that begins inside it does not survive failed calls. */
  readonly transaction: object | undefined
  /** The value of `optionalRuns` from its start on. */
  readonly number: number
  /** Its calls that were redirected. With `fetch`, each hop is a call, and the app sees only how the last one ends. */
  readonly redirected: object[]
  /** It has rejected, as after a timeout that aborts nothing. Nobody reads the answers that come later. */
  isGivenUp(): boolean
  /** Set if a handle's call is optional only when `mayFail` awaits its result. False until that result is there. */
  readonly isAwaited?: () => boolean
}

/** The name of our frame in call stacks. As a text, it survives a minifier. */
const FRAME = 'seata.mayFail'

let runs = 0

/** How often `mayFail` has been called in this process. */
export const optionalRuns = (): number => runs

/** @param within runs a callback with the new run in its context */
export function runOptional<T>(
  transaction: object | undefined,
  outer: OptionalWork | undefined,
  work: () => T | PromiseLike<T>,
  within: (optional: OptionalWork, callback: () => Promise<T>) => Promise<T>
): Promise<T> {
  let hasRejected = false
  const isGivenUp = () => hasRejected || outer?.isGivenUp() === true
  async function run(): Promise<T> {
    try {
      return await work()
    } catch (error) {
      hasRejected = true
      throw error
    }
  }
  Object.defineProperty(run, 'name', { value: FRAME })
  return within({ transaction, number: ++runs, redirected: [], isGivenUp }, run)
}

/**
 * Runs a call of a handle, or the job of `transaction.run`, in the `mayFail` that covers it.
 * @param inherited the `mayFail` in the context of the calling code
 * @param bound the `mayFail` in which the handle was bound
 * @param runsAtBind the value of `optionalRuns` at that time
 */
export function runAsJob<T>(
  inherited: OptionalWork | undefined,
  bound: OptionalWork | undefined,
  runsAtBind: number,
  job: (optional: OptionalWork | undefined) => T
): T {
  // If the inherited `mayFail` was running already when the handle was bound, `bound` tells the truth. Either the
  // handle was bound inside that run, or other code has bound it for a job of its own.
  if (!inherited || inherited.number <= runsAtBind) return job(bound)
  const frame = frameOfMayFail()
  if (frame && !frame.isAsync()) return job(inherited)
  if (!frame || bound) return job(bound)
  // A job that `mayFail` awaits may start the queue's next job as its last step. But that job's result goes to other
  // code, which the call stack shows when the result arrives.
  let isAwaited = false
  const result = job({ ...inherited, isAwaited: () => isAwaited })
  if (Object.getPrototypeOf(Object(result)) !== Promise.prototype) return result
  return (result as Promise<unknown>).finally(() => (isAwaited = frameOfMayFail() !== undefined)) as T
}

const frameOfMayFail = () => callStack().find((site) => site.getFunctionName() === FRAME)

/** Unlike `util.getCallSites`, this includes the async functions that await the running code. */
function callStack(): NodeJS.CallSite[] {
  const { prepareStackTrace, stackTraceLimit } = Error
  // Where `Error` is frozen, these assignments fail, and the stack is a text.
  Reflect.set(Error, 'stackTraceLimit', Infinity)
  Reflect.set(Error, 'prepareStackTrace', (_: Error, sites: NodeJS.CallSite[]) => sites)
  const stack: unknown = new Error().stack
  Reflect.set(Error, 'prepareStackTrace', prepareStackTrace)
  Reflect.set(Error, 'stackTraceLimit', stackTraceLimit)
  return Array.isArray(stack) ? stack : []
}
