// The judge of the tests that kill processes.
import test from 'ava'
import { Judge } from './judge.ts'

test('the judge detects each kind of breach', (t) => {
  const breaches = (act: (judge: Judge) => void) => {
    const judge = new Judge()
    judge.begun('x')
    judge.begun('y')
    act(judge)
    return judge.verdict()
  }
  t.deepEqual(
    breaches(() => {}),
    []
  )
  t.regex(breaches((j) => j.begun('x'))[0]!, /begun twice/)
  const two = breaches((j) => {
    j.registered('x', 1n, ['row'])
    j.registered('y', 2n, ['row'])
    j.called('x', 1n, 'rollback')
    j.called('y', 2n, 'rollback')
  })
  t.regex(two[0]!, /row was granted to y while x had it/)
  const lost = breaches((j) => {
    j.registered('x', 1n, [])
    j.asks('x', 'commit')
    j.told('x', 9)
  })
  t.regex(lost[0]!, /branch 1 of x never heard of the commit/)
  const reversed = breaches((j) => {
    j.registered('x', 1n, [])
    j.asks('x', 'commit')
    j.told('x', 9)
    j.called('x', 1n, 'rollback')
  })
  t.true(reversed.some((text) => /its branches were not/.test(text)))
  t.regex(breaches((j) => j.told('x', 15))[0]!, /Finished/)
  t.regex(breaches((j) => j.called('x', 1n, 'commit'))[0]!, /nobody asked/)
})
