// Transactions that are retried for ever appear in the log of the process that leads them.
import test from 'ava'
import { logStuck } from '../../../plugin/alerts/stuck-log.ts'
import { summary } from '../../gateway/operations/fake-fragments.ts'
import { TestClock } from '../../support/clock.ts'
import { recordingLog } from '../../support/log.ts'

test('one line a minute names the oldest ones of all fragments that the process leads', async (t) => {
  const logger = recordingLog()
  const retrying = [
    [summary('young', 5), summary('older', 3)],
    [{ ...summary('oldest', 1), trouble: 'no RM of jdbc:x is connected' }]
  ]
  const runtime = new TestClock()
  t.teardown(logStuck(() => retrying.map((retrying) => ({ retrying })), logger, runtime))
  await runtime.advance(150_000)
  t.is(logger.lines.length, 2)
  const [{ level, text, fields }] = logger.lines as [(typeof logger.lines)[0]]
  t.is(level, 'warn')
  t.is(text, '3 transactions are in phase two for long; the oldest is oldest: no RM of jdbc:x is connected')
  t.deepEqual(fields!.xids, ['oldest', 'older', 'young'])
  retrying.length = 0
  await runtime.advance(150_000)
  t.is(logger.lines.length, 2)
})
