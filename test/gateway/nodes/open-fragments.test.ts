// When transactions begin in a fragment that was added to a cluster.
import test from 'ava'
import { NO_VIEW } from '../../../gateway/nodes/cluster-view.ts'
import { AddedFragments } from '../../../gateway/nodes/open-fragments.ts'

const view = (total: number, born = 'a') => ({ ...NO_VIEW, born, version: total, fragments: 2, total })

test('an added fragment is used when all others know it too', (t) => {
  const timers: (() => void)[] = []
  const clock = {
    steady: () => 0,
    now: () => 0,
    sleep: async () => {},
    timer: (_ms: number, then: () => void) => void timers.push(then)
  }
  let changes = 0
  const added = new AddedFragments(clock as never, () => changes++)
  added.see(view(3))
  t.is(added.known, 3, 'the fragments that a gateway finds at its start')
  added.see(view(4))
  added.see(view(5))
  t.is(added.known, 3)
  timers[0]!()
  t.is(added.known, 4)
  added.see(view(2))
  timers[1]!()
  t.is(added.known, 5, 'a removed one is not among the fragments of the view')
  t.is(changes, 2)
  added.see(view(2, 'another cluster'))
  t.is(added.known, 2)
})
