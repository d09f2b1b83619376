// Transactions that are retried for ever appear in the log of the process that leads them.
import test from 'ava'
import { logStuck } from '../../../plugin/alerts/stuck-log.ts'
import { systemRuntime } from '../../../tc-core/base/runtime.ts'
import type { LinkRequest } from '../../../tc-core/link/contract.ts'
import { OperateResult } from '../../../tc-core/wire/messages/index.ts'
import { bodyOf } from '../../gateway/fake-upstream.ts'
import { summary } from '../../gateway/operations/fake-fragments.ts'
import { eventually } from '../../support/eventually.ts'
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
  const periods: number[] = []
  const runtime = {
    ...systemRuntime,
    timer: (ms: number, then: () => void) => {
      if (ms === 60_000) periods.push(ms)
      return systemRuntime.timer(ms === 60_000 && periods.length < 3 ? 1 : ms, then)
    }
  }
  const fragments = () => [
    { fragment: 0, role: 'leader' as const },
    { fragment: 1, role: 'leader' as const },
    { fragment: 2, role: 'follower' as const }
  ]
  t.teardown(logStuck({ fragments, request, logger, runtime }))
  await eventually(() => logger.lines.length === 2, 'a line for each of two minutes')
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
  const runtime = { ...systemRuntime, timer: (_: number, then: () => void) => systemRuntime.timer(1, then) }
  t.teardown(logStuck({ fragments: () => [{ fragment: 0, role: 'leader' }], request, logger, runtime }))
  await eventually(() => answers > 3, 'some questions')
  t.deepEqual(logger.lines, [])
})
