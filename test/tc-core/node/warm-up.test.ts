// The warm-up of a node: it serves requests of every kind, logs nothing, and leaves nothing behind.
import test from 'ava'
import { warmUp } from '../../../tc-core/node/warm-up.ts'
import { recordingLog } from '../../support/log.ts'

test('a warm-up has hundreds of transactions answered and logs nothing', async (t) => {
  const log = recordingLog()
  const answers = await warmUp(log)
  t.is(answers, 16 * 24 * 3 + 48)
  t.deepEqual(log.lines, [])
})
