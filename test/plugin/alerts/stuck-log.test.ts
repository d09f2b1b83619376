// Transactions that are retried for ever appear in the log of the process that leads them.
import test from 'ava'
import { logStuck } from '../../../plugin/alerts/stuck-log.ts'
import type { LinkRequest } from '../../../tc-core/link/contract.ts'
import { OperateResult } from '../../../tc-core/wire/messages/index.ts'
import { bodyOf } from '../../gateway/fake-upstream.ts'
import { summary } from '../../gateway/operations/fake-fragments.ts'
import { TestClock } from '../../support/clock.ts'
import { recordingLog } from '../../support/log.ts'

test('one line a minute names the oldest ones of all fragments that the process leads', async (t) => {
  const logger = recordingLog()
  const asked: number[] = []
  const retrying = [
    [summary('young', 5), summary('older', 3)],
    [{ ...summary('oldest', 1), trouble: 'no RM of jdbc:x is connected' }]
  ]
  const request = (link: LinkRequest) => {
    asked.push(link.fragment)
    if (link.fragment === 3) return link.refuse('lost')
    const json = JSON.stringify({ retrying: retrying[link.fragment] ?? [] })
    link.answer(bodyOf({ type: OperateResult.code, json }))
  }
  const runtime = new TestClock()
  const fragments = () => [
    { fragment: 0, role: 'leader' as const },
    { fragment: 1, role: 'leader' as const },
    { fragment: 2, role: 'follower' as const }
  ]
  t.teardown(logStuck({ fragments, request, logger, runtime }))
  await runtime.advance(150_000)
  t.is(logger.lines.length, 2)
  t.false(asked.includes(2))
  const [{ level, text, fields }] = logger.lines as [(typeof logger.lines)[0]]
  t.is(level, 'warn')
  t.is(text, '3 transactions are in phase two for long; the oldest is oldest: no RM of jdbc:x is connected')
  t.deepEqual(fields!.xids, ['oldest', 'older', 'young'])
})

test('nothing is logged if all is well', async (t) => {
  const logger = recordingLog()
  let answers = 0
  const request = (link: LinkRequest) => {
    answers++
    link.answer(bodyOf({ type: OperateResult.code, json: '{"retrying":[]}' }))
  }
  const runtime = new TestClock()
  t.teardown(logStuck({ fragments: () => [{ fragment: 0, role: 'leader' }], request, logger, runtime }))
  await runtime.until(() => answers > 3, 'some questions')
  t.deepEqual(logger.lines, [])
})
