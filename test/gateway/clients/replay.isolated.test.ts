// Repeats every captured conversation of a real client with the Java server. Our answers must be the same, or differ in a known way that
// docs/reference/compatibility.md explains.
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import test from 'ava'
import { GlobalRollbackResult } from '../../../tc-core/wire/messages/index.ts'
import { captures } from '../../golden/golden.ts'
import { type Difference, Replay } from '../../golden/replay.ts'
import { startApp } from '../../support/app.ts'
import { TestClock } from '../../support/clock.ts'
import { replaceGlobalClock } from '../../support/global-clock.ts'
import { RUNS_SLOW_TESTS, slowTest } from '../../support/slow-test.ts'

interface Accepted {
  /** The situation, as in the last table of docs/reference/compatibility.md. Null: only the capture differs, not the servers. */
  readonly row: string | null
  /** No user has to act on it, so the manual leaves it out. */
  readonly needsNoAction?: true
  /** Where the difference may occur; without it, everywhere. */
  readonly in?: RegExp
  holds(d: Difference): boolean
}

const pair = (field: string, java: unknown, ...ours: unknown[]) => ({
  holds: (d: Difference) => d.what.endsWith(field) && d.java === java && ours.includes(d.ours)
})
const [BEGIN, TIMEOUT_ROLLBACKING, ASYNC_COMMITTING, COMMITTED, ROLLBACKED, TIMEOUT_ROLLBACKED, FINISHED] = [
  1, 6, 8, 9, 11, 13, 15
]
const ENDED = [COMMITTED, ROLLBACKED, TIMEOUT_ROLLBACKED]
const LOCKED = 'TransactionException[Global lock acquire failed xid = '

/** The fields in the answer of a server that does not lead, and their values in Java. */
const NOT_LEADER: readonly [string, unknown][] = [
  ['transactionExceptionCode', 19],
  ['resultCode', 0],
  ['msg', 'TransactionException[ The current TC is not a leader node, interrupt processing !]'],
  ['xid', '']
]

/** The part of a lock conflict's text that stays the same. The ids of refused branches are arbitrary. */
function conflict(msg: unknown): string {
  return typeof msg === 'string' ? msg.replace(/branchId = \d+/, 'branchId').replace(/, Global lock on .*\]/, ']') : ''
}

const ACCEPTED: readonly Accepted[] = [
  { row: 'a repeated commit or rollback of a transaction that has ended', ...pair('globalStatus', FINISHED, ...ENDED) },
  {
    row: 'a Java client before 1.7 commits a transaction that the coordinator does not know',
    in: /java-1\.[46]\.\d\/tm/,
    ...pair('8 type', 8, 16)
  },
  {
    row: 'seata-go asks for a rollback after the timeout',
    in: /^seata-go.*\/tcc/,
    holds: (d) =>
      d.ours === undefined &&
      Object(d.java).type === GlobalRollbackResult.code &&
      Object(d.java).globalStatus === FINISHED
  },
  { row: 'a transaction times out', needsNoAction: true, ...pair('globalStatus', BEGIN, FINISHED) },
  {
    row: "a client asks for a transaction's status soon after its commit or timeout",
    ...pair('globalStatus', TIMEOUT_ROLLBACKING, TIMEOUT_ROLLBACKED, FINISHED)
  },
  {
    row: "a client asks for a transaction's status soon after its commit or timeout",
    ...pair('globalStatus', ASYNC_COMMITTING, FINISHED)
  },
  {
    row: 'a branch gets a lock conflict',
    needsNoAction: true,
    holds: (d) => d.what === '12 msg' && conflict(d.java).startsWith(LOCKED) && conflict(d.java) === conflict(d.ours)
  },
  {
    row: 'a client compresses its requests with bzip2 or lz4',
    needsNoAction: true,
    in: /compressor-lz4/,
    ...pair('compressor', 5, 0)
  },
  {
    row: 'a client compresses its requests with bzip2 or lz4',
    needsNoAction: true,
    in: /compressor-bzip2/,
    ...pair('compressor', 4, 0)
  },
  {
    row: "the server's setting `transport.compressor` is set",
    needsNoAction: true,
    in: /server-zstd/,
    ...pair('compressor', 7, 0)
  },
  {
    row: 'a Java client 1.5 to 1.8 asks for a row that is locked by a transaction that is rolling back',
    needsNoAction: true,
    in: /java-1\.[68]\.\d\/failfast/,
    ...pair('transactionExceptionCode', 20, 19)
  },
  {
    row: "the server's setting `transport.enableTcServerBatchSendResponse` is on",
    needsNoAction: true,
    in: /server-batch-response/,
    ...pair('form', 'BatchResult', 'MergeResult')
  },
  {
    row: 'a Java client 2.3 or later sends a batch of requests that includes a status request',
    needsNoAction: true,
    in: /batch-tm-on|merged/,
    ...pair('form', 'alone', 'MergeResult')
  },
  {
    // The captured RM could not read these requests and did not answer. This test waits less, so it sends them more often.
    row: 'the coordinator sends requests to an RM that uses the protobuf serializer',
    needsNoAction: true,
    in: /serialization-protobuf/,
    holds: (d) => (d.what === 'codec' && d.java === 1) || /^request .* was not expected$/.test(d.what)
  },
  {
    row: 'an RM reports the status of a branch, without resending the data that it stored with the branch',
    needsNoAction: true,
    in: /at-report-success/,
    ...pair('applicationData', '', '{"autoCommit":false}')
  },
  {
    row: 'a client uses version 2 of the frame format',
    needsNoAction: true,
    in: /register-v2|version-changes/,
    ...pair('version', 1, 2)
  },
  {
    row: 'a client sends an invalid XID',
    needsNoAction: true,
    in: /status-bad-xid/,
    ...pair(
      'msg',
      'RuntimeException[Cannot invoke "Object.hashCode()" because "key" is null]',
      'RuntimeException[xid [] is not valid]'
    )
  },
  {
    row: 'a message is unreadable, or has an unknown type, serializer or compressor',
    needsNoAction: true,
    in: /empty-body|short-body|unknown-|merged-|unregister-rm|split-two|v0-ping-then-v1|stale-lengths-then-frames/,
    holds: (d) => d.java === undefined && d.ours !== undefined
  },
  {
    row: 'a client sends a batch of requests before it has identified itself as a TM or RM',
    needsNoAction: true,
    in: /merged-unregistered/,
    holds: (d) => d.java === false && d.ours === true
  },
  {
    row: 'a client sends an invalid frame',
    needsNoAction: true,
    in: /bad-magic|garbage|too-long|zero-lengths|stale-lengths/,
    holds: (d) => d.what === 'the connection is closed' && d.java === false
  },
  {
    row: 'a request reaches a server that is not the leader',
    needsNoAction: true,
    in: /raft-follower/,
    holds: (d) => NOT_LEADER.some(([field, java]) => d.what.endsWith(field) && d.java === java)
  },
  {
    // Only in the capture: its transactions were begun at another server of the Raft group.
    row: null,
    in: /raft-(leader|follower)/,
    holds: (d) =>
      d.what.endsWith('globalStatus') && [BEGIN, COMMITTED].includes(d.java as number) && d.ours === FINISHED
  }
]
const used = new Set<Accepted>()

const text = (value: unknown) => JSON.stringify(value, (_, v) => (typeof v === 'bigint' ? String(v) : v))

/** Conversations in HTTP are repeated in metadata.test.ts and seata-port-http.test.ts. */
const HTTP = /^probes\/(http|raft-metadata|raft-watch)/

const QUICK = /^java-2\.6\.0\/(at|atlock|tcc|tm)$/

/** Virtual time runs on while the plugin loads its modules. */
const NO_TIMEOUT = 0

// The conversations keep their pauses and wait for timeouts, so they run on virtual time.
let restoreClock = () => {}
test.before(() => void (restoreClock = replaceGlobalClock(TestClock.automatic())))
test.after.always(() => restoreClock())

for (const capture of captures().filter(({ name }) => !HTTP.test(name))) {
  const declare: typeof slowTest = QUICK.test(capture.name) ? test.serial : slowTest
  declare(`${capture.name}: the gateway answers as the Java server did`, async (t) => {
    // Shorter than Java's: a silent RM is called again after four times this timeout, and the captured client must not be idle for 15 s.
    const { port } = await startApp(t, { rpcTcRequestTimeout: 3_500 }, NO_TIMEOUT)
    const replay = new Replay(capture, port)
    const differences = await replay.run()
    t.true(replay.compared > 0 || capture.client === 'probes', 'nothing was compared')
    for (const d of differences) {
      const accepted = ACCEPTED.find((a) => (a.in?.test(capture.name) ?? true) && a.holds(d))
      if (accepted) used.add(accepted)
      else t.fail(`n=${d.n} ${d.what}\n  java ${text(d.java)}\n  ours ${text(d.ours)}`)
    }
  })
}

test.after.always('every difference that is accepted is met', (t) => {
  if (!RUNS_SLOW_TESTS) return
  t.deepEqual(
    ACCEPTED.filter((a) => !used.has(a)).map(({ row }) => row),
    []
  )
})

test('docs/reference/compatibility.md explains every accepted difference that users act on', (t) => {
  const lines = readFileSync(join(import.meta.dirname, '../../../docs/reference/compatibility.md'), 'utf8').split('\n')
  for (const { row, needsNoAction } of ACCEPTED) {
    if (row === null || needsNoAction) continue
    t.true(
      lines.some((line) => line.startsWith(`| ${row} |`)),
      row
    )
  }
})
