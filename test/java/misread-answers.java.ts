// The table of answers that clients misread, against the real clients: with and without it.
import test from 'ava'
import { failedResult } from '../../tc-core/wire/failed-result.ts'
import { GlobalStatus, statusName } from '../../tc-core/wire/messages/codes.ts'
import { GlobalBegin, GlobalCommit, GlobalRollback } from '../../tc-core/wire/messages/index.ts'
import { parseVersion } from '../../tc-core/wire/messages/version.ts'
import { buildProgram } from '../drill/java-programs.ts'
import { begun, bodyOf, start } from '../gateway/fake-upstream.ts'
import { longTest } from '../support/long-test.ts'
import { Dialogue } from './java-client.ts'

const IN_TIME = '600000 0'
const TOO_LATE = '1 50'
const { Committed, Finished, Rollbacked, TimeoutRollbacked, TimeoutRollbacking } = GlobalStatus

for (const version of ['1.4.2', '1.5.2', '1.6.0', '1.6.1', '1.7.0', '2.0.0', '2.6.0'])
  (version === '1.6.1' ? test.serial : longTest)(`Java ${version} reports success only for a commit`, async (t) => {
    const program = await buildProgram(t, version, 'Order')
    const { upstream, gateway, port, clock } = await start(t)
    const java = new Dialogue('java', program('file', `127.0.0.1:${port}`))
    t.teardown(() => java.child.kill('SIGKILL'))
    let answer: Buffer
    const call = (times: string, result: { globalStatus?: number }, beginDelay = 0) => {
      const ms = Number(times.split(' ')[1])
      clock.skip(beginDelay)
      upstream.on = (request) => {
        const type = request.bytes.readUInt16BE(request.start)
        answer =
          type === GlobalBegin.code ? begun(request.proposed) : bodyOf({ resultCode: 1, ...result, type: type + 1 })
        if (type === GlobalBegin.code) clock.skip(ms - beginDelay)
        request.answer(answer)
      }
      return java.ask(times)
    }
    t.is(await call(IN_TIME, { globalStatus: Committed }), 'success')
    const unavailable = failedResult(GlobalCommit.code, parseVersion(version), 'SEATA_UNAVAILABLE', [0])
    const cases = [
      [IN_TIME, { globalStatus: Finished, ...unavailable }] as const,
      ...[Finished, TimeoutRollbacking, TimeoutRollbacked].map((globalStatus) => [IN_TIME, { globalStatus }] as const),
      ...[TimeoutRollbacking, TimeoutRollbacked].map((globalStatus) => [TOO_LATE, { globalStatus }] as const)
    ]
    for (const [times, result] of cases)
      t.is(await call(times, result), 'error', `${times} ${statusName(result.globalStatus)}`)
    // The coordinator has not seen the timeout yet, has forgotten the transaction, or cannot be reached.
    const failed = failedResult(GlobalRollback.code, parseVersion(version), 'SEATA_UNAVAILABLE', [0])
    for (const result of [
      { globalStatus: Rollbacked },
      { globalStatus: Finished },
      { globalStatus: Finished, ...failed }
    ])
      t.is(await call(TOO_LATE, result), 'error', `late ${statusName(result.globalStatus)}`)
    t.is(await call('1500 1600', { globalStatus: Rollbacked }, 500), 'error', 'the begin was delayed on its way')
    for (const session of gateway.clients.sessions) session.unmistakable = (same) => same
    for (const [times, result] of cases) {
      const isMisread = (await call(times, result)) === 'success'
      const isListed = [...gateway.clients.sessions].some(({ workarounds }) => workarounds.misreading?.misreads(answer))
      t.is(isListed, isMisread, `${times} ${statusName(result.globalStatus)}`)
    }
  })
