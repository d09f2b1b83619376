// The audit log: its lines, and what happens when they cannot be written.

import { mkdirSync, readFileSync, renameSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { Writable } from 'node:stream'
import test from 'ava'
import { AuditLog } from '../../../../plugin/security/audit/audit-log.ts'
import { MAX_KINDS, MAX_SUBJECTS, Refusals } from '../../../../plugin/security/audit/refusals.ts'
import { FileSink, type Sink, StreamSink } from '../../../../plugin/security/audit/sinks.ts'
import type { AuditRecord } from '../../../../tc-core/base/audit.ts'
import type { TestContext } from '../../../support/context.ts'
import { temporaryDirectory } from '../../../support/directory.ts'
import { eventually, PATIENCE_MS } from '../../../support/eventually.ts'
import { recordingLog } from '../../../support/log.ts'

const DONE: AuditRecord = {
  result: 'done',
  action: 'retry',
  subject: '127.0.0.1:8091:1',
  who: 'ann',
  from: '10.0.0.7:5000',
  reason: 'the database is back'
}
const REFUSED: AuditRecord = { ...DONE, result: 'refused', action: 'link', reason: 'it has another cluster key' }

function open(t: TestContext, sink: Sink, more: { maxWaiting?: number; closeMs?: number } = {}) {
  const logger = recordingLog()
  const log = new AuditLog({ process: 'g1', sink, logger, retryMs: 1, closeMs: PATIENCE_MS, ...more })
  t.teardown(() => void log.close())
  return { log, logger }
}

const linesOf = (path: string) =>
  readFileSync(path, 'utf8')
    .split('\n')
    .slice(0, -1)
    .map((line) => JSON.parse(line))

test('each record is one line of JSON, in a file that only its owner can read', async (t) => {
  const path = join(temporaryDirectory(t), 'audit.log')
  const { log } = open(t, new FileSink(path))
  const nasty = 'a\nb\r\u2028\u202e\u009b31m\ud800"'
  log.record({ ...DONE, before: 'RollbackFailed', after: 'RollbackRetrying' })
  log.record({ ...DONE, subject: nasty, reason: 'x'.repeat(1_000_000) })
  await log.close()
  const [first, second, ...others] = linesOf(path)
  t.deepEqual(others, [])
  const { time, ...fields } = first
  t.true(Math.abs(Date.now() - Date.parse(time)) < 60_000, time)
  const more = { before: 'RollbackFailed', after: 'RollbackRetrying' }
  t.deepEqual(fields, { log: 'audit', process: 'g1', ...DONE, ...more })
  t.is(second.subject, nasty)
  t.is(second.reason.length, 1_000)
  t.notRegex(readFileSync(path, 'utf8'), /[\u2028\u202e\u009b]/)
  t.is(statSync(path).mode & 0o777, 0o600)
})

test('a file that was renamed is not written any more', async (t) => {
  const path = join(temporaryDirectory(t), 'audit.log')
  const { log } = open(t, new FileSink(path))
  log.record(DONE)
  await eventually(() => log.health.waiting === 0)
  renameSync(path, `${path}.1`)
  log.record({ ...DONE, subject: 'later' })
  await log.close()
  t.deepEqual(
    [`${path}.1`, path].map((file) => linesOf(file).map(({ subject }) => subject)),
    [[DONE.subject], ['later']]
  )
})

test('while the folder is missing, lines wait, and the log says so once', async (t) => {
  const folder = join(temporaryDirectory(t), 'missing')
  const path = join(folder, 'audit.log')
  const { log, logger } = open(t, new FileSink(path))
  for (let i = 0; i < 3; i++) log.record({ ...DONE, subject: String(i) })
  await eventually(() => log.health.trouble !== null)
  t.regex(log.health.trouble!, /ENOENT/)
  t.like(log.health, { waiting: 3, lost: 0 })
  mkdirSync(folder)
  await eventually(() => log.health.waiting === 0)
  t.deepEqual(log.health, { trouble: null, waiting: 0, lost: 0 })
  t.deepEqual(
    linesOf(path).map(({ subject }) => subject),
    ['0', '1', '2']
  )
  t.deepEqual(
    logger.lines.map(({ level }) => level),
    ['error', 'info']
  )
})

test('what does not fit into memory is counted, and the next line tells of it', async (t) => {
  const written: string[] = []
  let works = false
  const write = async (lines: readonly string[]) => {
    if (!works) throw new Error('the disk is full')
    return written.push(...lines) && lines.length
  }
  const { log, logger } = open(t, { write }, { maxWaiting: 1_000 })
  for (let i = 0; i < 100; i++) log.record(DONE)
  const { waiting, lost } = log.health
  t.is(waiting + lost, 100)
  t.true(waiting > 1 && lost > 1, `${waiting} wait, and ${lost} are lost`)
  t.is(logger.lines.length, 1, 'the log says once that lines are lost, even if no write has failed yet')
  works = true
  await eventually(() => written.length > waiting)
  t.like(JSON.parse(written.at(-1)!), { result: 'failed', action: 'audit' })
  t.regex(written.at(-1)!, new RegExp(`${lost} lines`))
  t.like(log.health, { trouble: null, waiting: 0, lost })
})

test('lines that wait are written together, because an action on many transactions has thousands', async (t) => {
  const path = join(temporaryDirectory(t), 'audit.log')
  const file = new FileSink(path)
  let writes = 0
  const write = (lines: readonly string[]) => {
    writes++
    return file.write(lines)
  }
  const { log } = open(t, { write })
  const subjects = Array.from({ length: 10_000 }, (_, i) => String(i))
  for (const subject of subjects) log.record({ ...DONE, subject })
  await log.close()
  t.deepEqual(
    linesOf(path).map(({ subject }) => subject),
    subjects
  )
  t.true(writes <= subjects.length / 100, `${writes} writes`)
})

test('a standard output whose reader has gone does not end the process', async (t) => {
  const stream = new Writable({ write: (_chunk, _encoding, done) => done(new Error('EPIPE')) })
  const { log } = open(t, new StreamSink(stream))
  log.record(DONE)
  await eventually(() => log.health.trouble !== null)
  t.is(log.health.waiting, 1)
})

test('a stop does not wait for a log that cannot be written, and says how much is lost', async (t) => {
  const { log, logger } = open(t, { write: () => new Promise(() => {}) }, { closeMs: 10 })
  log.record(DONE)
  await log.close()
  t.like(logger.lines.at(-1), { level: 'error', fields: { lost: 1 } })
})

test('a line that an earlier process could not finish does not spoil the first one of the next', async (t) => {
  for (const [before, after] of [
    ['"whole"\n"cut o', '"whole"\n"cut o\n"next"\n'],
    ['"whole"\n', '"whole"\n"next"\n'],
    ['', '"next"\n']
  ] as const) {
    const path = join(temporaryDirectory(t), 'audit.log')
    writeFileSync(path, before)
    t.is(await new FileSink(path).write(['"next"\n']), 1)
    t.is(readFileSync(path, 'utf8'), after)
  }
})

test('equal refusals are written together, whatever the port', (t) => {
  const refusals = new Refusals()
  t.false(refusals.holds(REFUSED))
  t.deepEqual(refusals.take(), [], 'it is written already')
  t.false(refusals.holds(REFUSED), 'a new minute')
  t.true(refusals.holds({ ...REFUSED, from: '10.0.0.7:5001' }))
  t.true(refusals.holds({ ...REFUSED, from: '10.0.0.7:5002' }))
  t.false(refusals.holds({ ...REFUSED, from: '10.0.0.8:5000' }))
  t.deepEqual(refusals.take(), [{ what: { ...REFUSED, from: '10.0.0.7:5002' }, times: 2 }])
  for (let i = 0; i < MAX_KINDS; i++) t.false(refusals.holds({ ...REFUSED, from: `10.1.${i >> 8}.${i & 255}:1` }))
  for (let i = 0; i < 3; i++) t.true(refusals.holds({ ...REFUSED, who: `one too many ${i}` }), 'it is only counted')
  t.like(refusals.take(), [{ what: { result: 'refused', action: 'audit', who: '' }, times: 3 }])
  t.false(refusals.holds(REFUSED), 'a new minute')
})

test('equal refusals that came through a proxy are written together, too', (t) => {
  const refusals = new Refusals()
  for (const [from, isHeld] of [
    ['10.0.0.7:5000 for 10.1.0.1', false],
    ['10.0.0.7:5001 for 10.1.0.1', true],
    ['10.0.0.7:5001 for 10.1.0.2', false],
    ['[::1]:5000 for ::7:1', false],
    ['[::1]:5001 for ::7:1', true],
    ['[::1]:5001 for ::7:2', false]
  ] as const)
    t.is(refusals.holds({ ...REFUSED, from }), isHeld, from)
})

test('limit: one caller that is refused for thousands of subjects does not hide the refusals of others', (t) => {
  const refusals = new Refusals()
  const one = {
    result: 'refused',
    action: 'global-commit',
    who: 'shop',
    from: '10.0.0.1:1',
    reason: 'not its own'
  } as const
  const held = Array.from({ length: 2 * MAX_KINDS }, (_, n) => refusals.holds({ ...one, subject: `xid ${n}` }))
  t.is(held.indexOf(true), MAX_SUBJECTS + 1)
  t.false(refusals.holds({ ...one, subject: 'xid 0', who: 'another' }))
  t.deepEqual(
    refusals.take().map(({ times }) => times),
    [2 * MAX_KINDS - MAX_SUBJECTS - 1]
  )
})
