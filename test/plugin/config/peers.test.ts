// When the option peers is on, and what it does not go with.
import test from 'ava'
import { configure } from '../../../plugin/config/config.ts'

const kv = 'mysql://seata@db/seata'

test('peers is the default on a database only', (t) => {
  const cases = [{ kv }, { kv, peers: false }, { kv, nodes: 'a:1' }, { kv: 'redis://a:1' }, {}]
  t.deepEqual(
    cases.map((given) => configure(given, 'plugin').peers),
    [true, false, false, false, false]
  )
})

test('peers is refused without a shared store, and beside workers or nodes', (t) => {
  t.throws(() => configure({ peers: true, kv: undefined }, 'plugin'), { message: /a store that all of them reach/ })
  t.throws(() => configure({ kv, workers: 2 }, 'start'), { message: /a peer is a single process/ })
  t.throws(() => configure({ kv, peers: true, nodes: 'a:1' }, 'plugin'), { message: /exclude each other/ })
})
