// Version 0.2.0 admitted more than fits when everything times out. With the same small heap, this version opens what it left, and finishes it.

import { application, fillUp, rollBackAll, startCapped, untilFailedCalls } from '../memory/capped.ts'
import { temporaryDirectory } from '../support/directory.ts'
import { longTest } from '../support/long-test.ts'
import { checkout } from './released.ts'

const HEAP_MIB = 144

for (const kind of ['one row', 'a table per row', 'data with one Chinese character'] as const) {
  longTest(`${kind}: what 0.2.0 admitted until it was full is rolled back`, async (t) => {
    const kv = `sqlite:${temporaryDirectory(t)}`
    const old = await startCapped(t, kv, HEAP_MIB, 0, checkout('73d68de'))
    const client = await application(t, old.port)
    const { length } = await fillUp(client, kind)
    client.close()
    old.server.child.kill('SIGUSR2')
    // It would run out of heap later, after minutes of garbage collection. Like then, it leaves a part of the transactions timed out.
    await untilFailedCalls(old, 1)
    t.log(`0.2.0 admitted ${length} transactions`)
    await old.server.kill('SIGKILL')
    const next = await startCapped(t, kv, HEAP_MIB, 1)
    await untilFailedCalls(next, length)
    t.is(await rollBackAll(t, next, kind, length), length)
  })
}
