// The command, started with one of Seata's sample files.
import { join } from 'node:path'
import test from 'ava'
import { temporaryDirectory } from '../../../support/directory.ts'
import { ServerProcess } from '../../../support/processes.ts'
import { SAMPLES } from './read.ts'

test('the file for three Raft groups starts a coordinator with three fragments, and the log says what is different', async (t) => {
  const args = ['--config', join(SAMPLES, 'multi-raft.yml'), '--kv', 'memory:', '--port', '0', '--http-port', '0']
  const server = new ServerProcess(t, ['start', ...args], {}, temporaryDirectory(t))
  const { httpPort } = await server.ready()
  const health = await fetch(`http://127.0.0.1:${httpPort}/health/detail`)
  t.is(((await health.json()) as { fragments: unknown[] }).fragments.length, 3)
  t.regex(server.stderr, /"level":40.*lists 3 servers, but this command runs a coordinator that shares nothing/)
  t.regex(
    server.stderr,
    /"level":30.*"keys":\["seata\.raft\.election-timeout-ms"\],"msg":"server\.raft\.electionTimeoutMs has no/
  )
  t.deepEqual(await server.kill('SIGTERM'), { code: 0, signal: null })
})
