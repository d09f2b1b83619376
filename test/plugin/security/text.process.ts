// Names and messages of clients may contain anything. Wherever they come out, they are text and nothing else: in the log, the metrics, the spans, the
// answers over HTTP and the output of the commands. test/ui/text.ui.ts does the same for the pages.

import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import test from 'ava'
import { safeLabel } from '../../../tc-core/base/one-line.ts'
import { connect, ServerProcess } from '../../support/processes.ts'
import { parseMetrics } from '../../tracing/prometheus-text.ts'
import { Receiver } from '../../tracing/receiver.ts'
import { sendEverywhere, TEXTS } from './texts.ts'

/** Whatever a terminal obeys, and marks that reverse the text around them. */
const UNSAFE = /(?!\n)[\p{Cc}\p{Cf}\u2028\u2029]/u
/** Longer lines are cut off by some programs that collect logs. */
const MAX_LINE = 16 * 1024

const PATHS = [
  '/api/v1/overview',
  '/api/v1/transactions?limit=100',
  '/api/v1/transactions?limit=100&ended=true',
  '/api/v1/locks',
  '/api/v1/clients',
  '/api/v1/events',
  '/api/v1/rates',
  '/api/v1/console/globalSession/query?pageNum=1&pageSize=100&withBranch=true',
  '/api/v1/console/globalLock/query?pageNum=1&pageSize=100',
  '/health/detail'
]

/** As a label in Prometheus' format. */
function escaped(text: string): string {
  return text.replaceAll('\\', '\\\\').replaceAll('\n', '\\n').replaceAll('"', '\\"')
}

test('a move shows names of groups as text, also if it is refused', async (t) => {
  const text = TEXTS['commands to a terminal']!
  const gateway = createServer((_request, response) => {
    for (const line of [{ progress: `moves ${text}` }, { refused: `${text} is busy` }])
      response.write(`${JSON.stringify(line)}\n`)
    response.end()
  })
  t.teardown(() => gateway.close())
  await once(gateway.listen(0, '127.0.0.1'), 'listening')
  const { port } = gateway.address() as AddressInfo
  const move = new ServerProcess(t, ['move', 'a', '--to', 'nodes', '--at', `127.0.0.1:${port}`])
  t.is((await move.exited).code, 1)
  t.regex(move.stdout, /^moves \\u001b/)
  t.regex(move.stderr, /is busy/)
  t.notRegex(move.stdout + move.stderr, UNSAFE)
})

test('a text from a client stays a text wherever it comes out', async (t) => {
  const receiver = await Receiver.start(t)
  const args = ['start', '--kv', 'memory:', '--port', '0', '--http-port', '0', '--log-level', 'debug']
  const server = new ServerProcess(t, [...args, '--audit-log', '-'], {
    OTEL_EXPORTER_OTLP_ENDPOINT: receiver.endpoint,
    OTEL_SERVICE_NAME: 'coordinator'
  })
  const { port, httpPort } = await server.ready()
  const http = `http://127.0.0.1:${httpPort}`
  const xids: string[] = []
  for (const [name, text] of Object.entries(TEXTS)) {
    const { xid, answers } = await sendEverywhere(port, text)
    t.false(
      answers.some((answer) => 'lost' in answer),
      `${name}: every message has an answer`
    )
    xids.push(xid)
    const reason = text.slice(0, 100)
    const response = await fetch(`${http}/api/v1/transactions/${encodeURIComponent(xid)}/act`, {
      method: 'POST',
      headers: { 'content-type': 'application/json' },
      body: JSON.stringify({ action: 'retry', reason: reason.trim() || 'x', by: reason.trim() || 'x' })
    })
    t.true([200, 400, 409].includes(response.status), `${name}: ${response.status}`)
    await response.json()
  }

  for (const path of [...PATHS, ...xids.map((xid) => `/api/v1/transactions/${encodeURIComponent(xid)}`)]) {
    const response = await fetch(`${http}${path}`)
    t.regex(response.headers.get('content-type') ?? '', /^application\/json/, path)
    const body = await response.text()
    t.notThrows(() => JSON.parse(body), path)
  }

  for (const accept of ['text/plain', 'application/openmetrics-text']) {
    const text = await (await fetch(`${http}/metrics`, { headers: { accept } })).text()
    const samples = parseMetrics(text)
    t.false(samples.some(({ name }) => name.includes('forged')))
    for (const name of ['line breaks', 'a line of a log', 'backslashes'])
      t.true(
        samples.some(({ labels }) => labels.applicationId === escaped(safeLabel(TEXTS[name]!))),
        name
      )
    const series = samples.map(({ name, labels }) => JSON.stringify([name, labels]))
    t.deepEqual(
      series.filter((one, i) => series.indexOf(one) !== i),
      [],
      'each series is there once'
    )
  }

  const at = ['--at', `127.0.0.1:${httpPort}`]
  const shown = xids.filter((_, i) => /break|terminal|reverse/.test(Object.keys(TEXTS)[i]!))
  const commands = [
    ['tx', 'list'],
    ['tx', 'list', '--ended'],
    ['locks'],
    ['clients'],
    ...shown.map((xid) => ['tx', 'show', xid])
  ]
  for (const command of commands) {
    const run = new ServerProcess(t, [...command, ...at])
    t.is((await run.exited).code, 0, `${command}: ${run.stderr}`)
    t.notRegex(run.stdout, UNSAFE, command.join(' '))
  }

  // The process still works.
  const client = await connect(t, { port })
  await client.registerTM()
  t.is((await client.begin()).resultCode, 1)
  await server.kill('SIGTERM')

  const audited = server.stdout.split('\n').filter((line) => line.startsWith('{'))
  t.true(audited.length >= xids.length)
  for (const line of [...server.stderr.split('\n').filter(Boolean), ...audited]) {
    t.notThrows(() => JSON.parse(line), line.slice(0, 300))
    t.notRegex(line, UNSAFE)
    t.true(line.length <= MAX_LINE, `${line.length} characters: ${line.slice(0, 300)}`)
    t.not(JSON.parse(line).msg, 'forged')
  }
  t.true(server.stderr.includes(TEXTS.lookup!), 'the log names who acted, and why')
  const traced = new Set(receiver.spans.map(({ attributes }) => attributes['seata.xid']))
  t.deepEqual(
    xids.filter((xid) => !traced.has(xid)),
    [],
    'spans of all transactions arrive'
  )
})
