// The names of writers that travel with calls and answers. ../xa/route-cases.ts shows their effect.
import test from 'ava'
import { MAX_WRITERS, Writers, writerName } from '../../../../plugin/client/transactions/writers.ts'

const [own, caller, callee] = ['订单 orders', 'shop', 'stock'].map(writerName) as [string, string, string]

test("a call names all writers, and an answer all but the caller's", (t) => {
  const writers = new Writers(own, false)
  writers.noteCaller(caller, true)
  writers.noteAnswer(`${callee}, ${callee}`)
  t.deepEqual([writers.forCall, writers.forAnswer], [`${callee},${caller}`, callee])
  writers.hasOwnWrite = true
  t.deepEqual([writers.forCall, writers.forAnswer], [`${own},${callee},${caller}`, `${own},${callee}`])
  t.false(writers.includesThisService)
})

test('a service finds its name in a request and in an answer', (t) => {
  for (const note of ['noteCaller', 'noteAnswer'] as const) {
    const writers = new Writers(own, false)
    writers[note](`${caller},${own}`, true)
    t.true(writers.includesThisService)
  }
})

test('the depth grows with each joined caller that uses a pool, up to its limit', (t) => {
  let from = new Writers(caller, true)
  const depths = [true, false, true, true, true].map((usesPool) => {
    from.usesPool = usesPool
    const next = new Writers(own, false)
    next.noteCaller(from.forCall, true)
    return (from = next).depth
  })
  t.deepEqual([depths, from.forAnswer], [[1, 1, 2, 3, 3], ''])
})

test('limit: a header keeps its size, and has nothing but names', (t) => {
  const writers = new Writers(own, false)
  writers.noteCaller(`\r\nx: <a>, ${'a'.repeat(5_000)}`, true)
  t.is(writers.forCall, '')
  for (let i = 0; i < 2 * MAX_WRITERS; i++) writers.noteAnswer(writerName(String(i)))
  writers.hasOwnWrite = true
  t.deepEqual([writers.forCall.split(',').length, writers.forCall.startsWith(own)], [MAX_WRITERS, true])
})

test('every later hop learns that a caller has passed on no names, but no earlier one', (t) => {
  const calledBy = (header: unknown, isCallerOurs: boolean) => {
    const writers = new Writers(own, false)
    writers.noteCaller(header, isCallerOurs)
    return writers
  }
  const twoHopsFrom = (first: Writers) => calledBy(calledBy(first.forCall, true).forCall, true)
  t.false(twoHopsFrom(new Writers(caller, true)).mayLackNames)
  for (const first of [calledBy(undefined, false), calledBy(callee, false), new Writers(caller, false)])
    t.deepEqual([first.mayLackNames, twoHopsFrom(first).mayLackNames, first.forAnswer], [true, true, ''])
})
