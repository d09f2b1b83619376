// A process that may open few files, and more clients than that.
import { once } from 'node:events'
import { connect as dial } from 'node:net'
import test from 'ava'
import { eventually } from '../../support/eventually.ts'
import { connect, NodeProgram } from '../../support/processes.ts'

const FILES = 200
/** Replaces itself by the command with a lower limit, which only a shell can set. */
const LIMITED = `
const command = [process.execPath, 'plugin/cli.ts', 'start', '--port', '0', '--http-port', '0', '--kv', 'memory:']
process.execve('/bin/sh', ['sh', '-c', 'ulimit -n ${FILES} && exec "$0" "$@"', ...command], process.env)
`

test('connections beyond the limit of files are closed, and the log says so', async (t) => {
  const server = new NodeProgram(t, ['--input-type=module', '-e', LIMITED])
  const [, port] = await server.line(/Seata on \S+:(\d+)/)
  const client = await connect(t, { port: Number(port) })
  await client.registerTM()
  for (let i = 0; i < FILES; i++) {
    const socket = dial(Number(port), '127.0.0.1')
    socket.on('error', () => {})
    t.teardown(() => socket.destroy())
    await once(socket, 'connect')
  }
  await eventually(() => /there are 150 connections and that is the limit/.test(server.stderr))
  await eventually(() => /150 of at most 150 client connections.*refused at the limit ulimit -n/.test(server.stderr))
  t.truthy((await client.begin()).xid)
  t.is((await server.kill('SIGTERM')).code, 0)
})

test('HTTP connections beyond their share raise an alert', async (t) => {
  const server = new NodeProgram(t, ['--input-type=module', '-e', LIMITED])
  const [, port] = await server.line(/HTTP on \S+:(\d+)/)
  const sockets = Array.from({ length: 30 }, () => dial(Number(port), '127.0.0.1').on('error', () => {}))
  await eventually(() => server.stderr.includes('default/limit-reached'))
  for (const socket of sockets) socket.destroy()
  await eventually(() => server.stderr.includes('Solved: New connections'))
  t.regex(server.stderr, /25 of at most 25 HTTP connections/)
})

test('files that other code of the process leaks raise an alert, and do not crash it', async (t) => {
  const leak = `import { openSync } from 'node:fs'
    process.on('SIGUSR2', () => setInterval(() => { try { for (;;) openSync('/dev/null') } catch { gc() } }, 500))`
  const NODE_OPTIONS = `--expose-gc --import=data:text/javascript,${encodeURIComponent(leak)}`
  const server = new NodeProgram(t, ['--input-type=module', '-e', LIMITED], { NODE_OPTIONS })
  await server.line(/HTTP on/)
  server.child.kill('SIGUSR2')
  await eventually(() => server.stderr.includes('default/limit-reached'))
  t.regex(server.stderr, /200 of at most 200 open files/)
})
