// Without an SDK and the buffer of the console, tracing allocates no objects. The same measurement shows them at once with an SDK.
import { bytesPerTransaction } from '../bench/allocations.ts'
import { measurement } from '../support/measuring.ts'

/** No object is smaller. Smaller amounts come from V8 itself, once. */
const OBJECT = 16

measurement(
  'tracing allocates nothing for a transaction without an SDK, and the measurement sees it with one',
  async (t) => {
    const without = await bytesPerTransaction(false)
    t.true(without < OBJECT, `${without} bytes a transaction`)
    const traced = await bytesPerTransaction(true)
    t.true(traced > 10_000, `${traced} bytes a transaction`)
  }
)
