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
  t.truthy((await client.begin()).xid)
  t.is((await server.kill('SIGTERM')).code, 0)
})
