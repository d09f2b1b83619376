// Runs generated programs on four services, a coordinator and PostgreSQL, and judges them by the accounts and by the coordinator's own record.

import { isDeepStrictEqual } from 'node:util'
import pg from 'pg'
import { Agent, getGlobalDispatcher, interceptors, setGlobalDispatcher } from 'undici'
import { atSql, tablesSql } from '../../../../plugin/client/index.ts'
import { addClient } from '../../../../plugin/client/routes/plugin.ts'
import { type Runtime, systemRuntime } from '../../../../tc-core/base/runtime.ts'
import {
  BranchRegisterResult,
  BranchReportResult,
  GlobalCommitResult,
  GlobalRollbackResult
} from '../../../../tc-core/wire/messages/index.ts'
import { startApp } from '../../../support/app.ts'
import type { TestContext } from '../../../support/context.ts'
import { startPostgres } from '../../../support/databases.ts'
import { eventually, PATIENCE_MS } from '../../../support/eventually.ts'
import { recordingLog } from '../../../support/log.ts'
import { startClient } from '../../../support/node-client.ts'
import { freePort } from '../../../support/ports.ts'
import { losingAnswers } from '../lossy-proxy.ts'
import { HOUR_MS } from '../routes/service.ts'
import { CALLEES, MAX_HOPS, type Program } from './program.ts'
import { Run } from './run.ts'
import { createService, type Mode } from './service.ts'

const LOSABLE: number[] = [BranchRegisterResult, BranchReportResult, GlobalCommitResult, GlobalRollbackResult].map(
  ({ code }) => code
)

type End = 'committed' | 'rolledBack' | 'stuck' | 'open'

/** Resolves with a function that runs one program. */
export async function openBank(t: TestContext, mode: Mode) {
  const server = await startPostgres()
  t.teardown(() => server.stop())
  const plain = new pg.Pool({ connectionString: await server.createDatabase(), max: 40 }).on('error', () => {})
  t.teardown(() => plain.end())
  await plain.query(
    'CREATE TABLE account (seed int, id int, balance int DEFAULT 0, held int DEFAULT 0, views int DEFAULT 0, version int DEFAULT 0, PRIMARY KEY (seed, id))'
  )
  for (const sql of [...tablesSql('postgres'), ...(mode === 'at' ? await atSql(plain) : [])]) await plain.query(sql)

  let run: Run
  let answers = 0
  const { port } = await startApp(t, { routes: 'none', retryPeriod: 20 })
  const { requests } = (await startClient(t, port)).transactions
  const lossy = await losingAnswers(
    t,
    '127.0.0.1',
    port,
    (code) => LOSABLE.includes(code) && answers++ === run.program.lostAnswer
  )
  const dispatcher = getGlobalDispatcher()
  t.teardown(() => setGlobalDispatcher(dispatcher))
  // With XA, a repeated call can wait for the rows of its first attempt for a second, until it is refused.
  // Nested calls multiply these waits.
  const maxRetries = mode === 'xa' ? 1 : 5
  const retry = interceptors.retry({ maxRetries, minTimeout: 1, statusCodes: [503], errorCodes: [] })
  setGlobalDispatcher(new Agent().compose(retry))

  /** The program says when its timeout has passed. */
  const timer: Runtime['timer'] = (ms, then) => {
    if (ms < HOUR_MS / 2) return systemRuntime.timer(ms, then)
    if (run.isExpired) return systemRuntime.timer(50, then)
    run.onTimeout = then
    return () => (run.onTimeout = undefined)
  }
  const redirecting = new Agent().compose(interceptors.redirect({ maxRedirections: MAX_HOPS }))
  t.teardown(() => redirecting.destroy())
  const ports: number[] = []
  while (ports.length < CALLEES) ports.push(await freePort())
  const callees = ports.map((port) => `http://127.0.0.1:${port}`)
  const logger = recordingLog()
  async function start(applicationId: string) {
    const options = {
      applicationId,
      servers: [`127.0.0.1:${lossy}`],
      propagateTo: callees,
      logger,
      trust: () => true,
      connectTimeout: PATIENCE_MS
    }
    const service = await createService({
      run: () => run,
      plain,
      callees,
      redirecting,
      mode,
      addClient: (app) => addClient(app, options, { runtime: { ...systemRuntime, timer } })
    })
    t.teardown(() => service.app.close())
    await service.app.ready()
    return service
  }
  for (const [i, port] of ports.entries()) await (await start(`callee-${i}`)).app.listen({ host: '127.0.0.1', port })
  const { launch } = await start('launcher')

  async function trueEnd(): Promise<End> {
    const hasEnded = () =>
      requests
        .status(run.xid)
        .then(({ outcome, settled, needsOperator }) => outcome === 'unknown' || settled || needsOperator)
    try {
      await eventually(hasEnded, 'the end of the transaction')
    } catch {
      return 'open'
    }
    // Only a repeated decision is answered with the outcome of a transaction that has ended.
    const { outcome, needsOperator } = await requests.rollback(run.xid)
    return needsOperator ? 'stuck' : (outcome as End)
  }

  async function checkKeyAndMessages(end: End): Promise<void> {
    if (run.program.isRoute && end !== 'rolledBack') {
      const { code } = await launch()
      if (run.launches > 1 || code !== (end === 'committed' ? end : 'SEATA_KEY_IN_USE'))
        run.faults.push(`a repeated request got ${code}, after ${run.launches} runs`)
    } else if ((await plain.query('SELECT FROM seata.idempotency WHERE xid = $1', [run.xid])).rowCount)
      run.faults.push('the key stays taken')
    await eventually(
      async () => (await plain.query('SELECT FROM seata.outbox WHERE expires IS NULL')).rowCount === 0,
      'the messages'
    )
    if (!isDeepStrictEqual(run.sent, end === 'committed' ? run.announced : new Set()))
      run.faults.push(`${run.sent.size} of ${run.announced.size} messages were sent when it is ${end}`)
  }

  return async (program: Program): Promise<{ end: End; faults: string[] }> => {
    run = new Run(program)
    answers = logger.lines.length = 0
    const count = program.writes.flatMap(({ entries }) => entries).length
    await plain.query('INSERT INTO account SELECT $1, generate_series(0, $2 - 1)', [program.seed, count])
    let answer = await launch()
    // If the answer about its key is lost, the request ends before its handler, and the caller repeats it.
    if (run.launches === 0) answer = await launch()
    const { code, message = '' } = answer
    const isPending =
      message.includes('is being rolled back') || logger.lines.some(({ text }) => text.includes('not rolled back yet'))
    run.answered.resolve()
    await run.ended()
    const end = await trueEnd()
    const told =
      { committed: 'committed', SEATA_NEEDS_OPERATOR: 'stuck', SEATA_OUTCOME_UNKNOWN: 'unknown' }[code!] ?? 'rolledBack'
    if (told !== end && !(isPending && end === 'stuck')) run.faults.push(`told ${told}, but it is ${end}`)
    await checkKeyAndMessages(end)
    const { rows } = await plain.query(
      'SELECT balance, held, views, version FROM account WHERE seed = $1 ORDER BY id',
      [program.seed]
    )
    return { end, faults: [...new Set([...run.faults, ...faultsOf(run, end, rows)])] }
  }
}

function* faultsOf(
  { program, payments, spent, succeeded, givenUp, later, views, deposits, versions }: Run,
  end: End,
  rows: { balance: number; held: number; views: number; version: number }[]
) {
  const moved = rows.map(({ balance }) => balance)
  for (const { account, amount } of [...payments.values()].flat()) moved[account]! += amount
  for (const account of spent) moved[account]! += 10
  for (const account of deposits) moved[account]! -= 1000
  for (const seen of versions) {
    const { version, balance } = rows[seen.id]!
    if (version < seen.version || (version === seen.version && balance !== seen.balance))
      yield 'a version can name two states'
  }
  if (rows.reduce((sum, row) => sum + row.views, 0) !== views) yield 'a plain write to another column was lost'
  if (later !== undefined && later !== (end === 'committed'))
    yield `later work ${later ? 'runs' : 'fails'} when it is ${end}`
  if (end === 'stuck' && spent.length === 0) yield 'stuck without a plain writer'
  if (end === 'stuck' || end === 'open') return
  if (moved.reduce((sum, amount) => sum + amount, 0) !== 0) yield `money does not add up when it is ${end}`
  if (rows.some(({ held }) => held !== 0)) yield 'money stays reserved'
  for (const write of program.writes) {
    const first = write.entries[0]!.account
    const expected = Number(end === 'committed' && succeeded.has(write) && !givenUp.has(first))
    for (const { account, amount } of write.entries)
      if (moved[account] !== expected * amount)
        yield `${write.kind} happened ${moved[account]! / amount} times, not ${expected}`
  }
}
