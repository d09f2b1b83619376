// A stop waits for nobody longer than allowed: HTTP clients, a trace collector, or the reader of the log.

import { spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, readFileSync } from 'node:fs'
import { type AddressInfo, createServer, connect as dial, type Socket } from 'node:net'
import { join } from 'node:path'
import test, { type ExecutionContext } from 'ava'
import { GlobalStatus } from '../../../tc-core/wire/messages/codes.ts'
import type { TestContext } from '../../support/context.ts'
import { temporaryDirectory } from '../../support/directory.ts'
import { eventually } from '../../support/eventually.ts'
import { stopwatch } from '../../support/measuring.ts'
import { connect, ServerProcess } from '../../support/processes.ts'
import { skipUnless } from '../../support/skip.ts'

const START = ['start', '--port', '0', '--http-port', '0', '--kv', 'memory:']

async function socket(t: TestContext, port: number, text: string): Promise<Socket> {
  const socket = dial(port, '127.0.0.1')
  socket.on('error', () => {})
  t.teardown(() => socket.destroy())
  await once(socket, 'connect')
  socket.write(text)
  return socket
}

async function stop(t: ExecutionContext, server: ServerProcess): Promise<void> {
  const within = stopwatch(t)
  t.is((await server.kill('SIGTERM')).code, 0, server.stderr)
  within(5_000)
}

test('HTTP connections that send nothing, or half a request, do not delay a stop', async (t) => {
  const server = new ServerProcess(t, START)
  const { port, httpPort } = await server.ready()
  for (const text of [
    '',
    'GET /health HTTP/1.1\r\nHost: x\r\n',
    'POST /metadata/v1/watch HTTP/1.1\r\ncontent-length: 9\r\n\r\n'
  ]) {
    await socket(t, httpPort, text)
    await socket(t, port, text)
  }
  await stop(t, server)
})

test('a request that never ends is given up', async (t) => {
  const server = new ServerProcess(t, START)
  const slow = await socket(
    t,
    (await server.ready()).httpPort,
    'POST /metadata/v1/watch HTTP/1.1\r\nhost: x\r\ncontent-type: application/x-www-form-urlencoded\r\ncontent-length: 9\r\n\r\na='
  )
  const [answer] = await once(slow, 'data')
  t.regex(String(answer), /^HTTP\/1.1 408 /)
})

test('a trace collector that accepts everything and never answers does not delay a stop', async (t) => {
  const silent = createServer((socket) => void socket.on('error', () => {}).resume()).listen(0, '127.0.0.1')
  await once(silent, 'listening')
  t.teardown(() => silent.close())
  const endpoint = `http://127.0.0.1:${(silent.address() as AddressInfo).port}`
  const server = new ServerProcess(t, START, { OTEL_EXPORTER_OTLP_ENDPOINT: endpoint })
  const tm = await connect(t, { port: (await server.ready()).port })
  await tm.registerTM()
  await tm.commit((await tm.begin()).xid)
  tm.close()
  await stop(t, server)
  t.regex(server.stderr, /sending the last spans took too long/)
})

test('the reader of the log may end before the coordinator', async (t) => {
  const server = new ServerProcess(t, START)
  const { port } = await server.ready()
  const tm = await connect(t, { port })
  await tm.registerTM()
  server.child.stderr!.destroy()
  // A transaction that times out is logged.
  const { xid } = await tm.begin('left open', 10)
  await eventually(async () => (await tm.status(xid)).globalStatus !== 1)
  t.truthy((await tm.begin()).xid)
  t.is((await server.kill('SIGTERM')).code, 0)
})

const withTerminal = skipUnless(
  spawnSync('script', ['--version']).status === 0,
  'missing program script of util-linux',
  test
)

withTerminal('a stopped terminal, as by Ctrl-S, does not stop the coordinator', async (t) => {
  const said = join(temporaryDirectory(t), 'stdout')
  const command = `exec ${process.execPath} ${join(import.meta.dirname, '../../../plugin/cli.ts')} ${START.join(' ')} > ${said}`
  // script(1) gives the program a terminal, and reads from it only while its own output is read.
  const terminal = spawn('script', ['-qefc', command, '/dev/null'], { stdio: ['ignore', 'pipe', 'ignore'] })
  t.teardown(() => terminal.kill('SIGKILL'))
  const ports = () => / on \S+:(\d+), HTTP on \S+:(\d+)/.exec(existsSync(said) ? readFileSync(said, 'utf8') : '')
  await eventually(() => ports() !== null, 'the start')
  const tm = await connect(t, { port: Number(ports()![1]) })
  await tm.registerTM()
  // Each transaction that times out writes a line, which is more than terminals and pipes hold.
  for (let n = 0; n < 30; n++) {
    await Promise.all(Array.from({ length: 100 }, () => tm.begin('left open', 10)))
    const { xid } = await tm.begin('left open', 10)
    await eventually(async () => (await tm.status(xid)).globalStatus !== GlobalStatus.Begin)
  }
  t.is(await (await fetch(`http://127.0.0.1:${ports()![2]}/health`)).text(), '"ok"')
})
