// When a server counts as warm, and that nothing else is published.
import test from 'ava'
import { checkPublishable, isWarm } from './warm-up.ts'

const periods = (counts: number[], compilerSeconds = 0) =>
  counts.map((transactions) => ({ transactions, cpuSeconds: 1, compilerSeconds }))

test('a server is warm when its cost is level and its compilers rest', (t) => {
  t.true(isWarm(periods([250, 400, 500, 490, 510, 505, 495, 510])))
  t.false(isWarm(periods([250, 400, 450, 460, 470, 480, 490, 500])))
  t.false(isWarm(periods([500, 500, 500])))
  t.false(isWarm(periods([250, 250, 250, 250, 250, 250], 0.3)))
  t.false(isWarm(periods([500, 500, 500, 0, 0, 0])))
})

test('figures of a cold server or of a changed checkout are not published', (t) => {
  const warm = { name: 'seata-db', seconds: 15, isWarm: true }
  t.notThrows(() => checkPublishable('abc', [warm]))
  t.throws(() => checkPublishable('abc+', [warm]), { message: /not committed/ })
  t.throws(() => checkPublishable('abc', [warm, { ...warm, isWarm: false }]), {
    message: /seata-db was not warm after 15 s/
  })
})
