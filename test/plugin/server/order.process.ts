// The order of the start, in real processes: ports first, then the store.
import { once } from 'node:events'
import { type AddressInfo, createServer } from 'node:net'
import test from 'ava'
import { GlobalStatus } from '../../../tc-core/wire/messages/codes.ts'
import { temporaryDirectory } from '../../support/directory.ts'
import { eventually } from '../../support/eventually.ts'
import { connect, ServerProcess } from '../../support/processes.ts'

const FREE = ['--port', '0', '--http-port', '0']

test('a second start on a port in use leaves the first process alone', async (t) => {
  const kv = ['--kv', `sqlite:${temporaryDirectory(t)}`]
  const first = new ServerProcess(t, ['start', ...FREE, ...kv])
  const { port, httpPort } = await first.ready()
  const fragment = async () => {
    const health = await fetch(`http://127.0.0.1:${httpPort}/health/detail`)
    return ((await health.json()) as { fragments: { term: number; role: string }[] }).fragments[0]!
  }
  const { term } = await fragment()
  for (const taken of [
    ['--port', `${port}`, '--http-port', '0'],
    ['--port', '0', '--http-port', `${httpPort}`]
  ]) {
    const second = new ServerProcess(t, ['start', ...taken, ...kv])
    t.is((await second.exited).code, 1)
    t.regex(second.stderr, /EADDRINUSE/)
  }
  const client = await connect(t, { port })
  await client.registerTM()
  t.is((await client.commit((await client.begin()).xid)).globalStatus, GlobalStatus.Committed)
  t.like(await fragment(), { term, role: 'leader' })
})

test('a node whose port is in use has not joined its cluster', async (t) => {
  const kv = ['--kv', `sqlite:${temporaryDirectory(t)}`]
  const first = new ServerProcess(t, ['node', '--name', 'n1', '--link', '127.0.0.1:0', '--http-port', '0', ...kv])
  const [, link, http] = await first.line(/links on (\S+), HTTP on (\S+),/)
  for (const taken of [
    ['--link', link!, '--http-port', '0'],
    ['--link', '127.0.0.1:0', '--http-port', http!.split(':')[1]!]
  ]) {
    const second = new ServerProcess(t, ['node', '--name', 'n2', ...taken, ...kv])
    t.is((await second.exited).code, 1)
    t.regex(second.stderr, /EADDRINUSE/)
  }
  const { members } = (await (await fetch(`http://${http}/health/detail`)).json()) as { members: { name: string }[] }
  t.deepEqual(
    members.map(({ name }) => name),
    ['n1']
  )
})

test('a node that waits for its store says so, and can be stopped', async (t) => {
  const down = createServer((socket) => void socket.destroy()).listen(0, '127.0.0.1')
  await once(down, 'listening')
  t.teardown(() => down.close())
  const { port } = down.address() as AddressInfo
  const args = ['node', '--link', '127.0.0.1:0', '--http-port', '0', '--kv', `etcd://127.0.0.1:${port}`]
  const server = new ServerProcess(t, args)
  await eventually(() => /HTTP listens on /.test(server.stderr))
  const [, http] = /HTTP listens on (http:[^"]+)/.exec(server.stderr)!
  t.is((await fetch(`${http}/health`)).status, 503)
  t.is((await server.kill('SIGTERM')).code, 0, server.stderr)
  t.is(server.stdout, '')
})
