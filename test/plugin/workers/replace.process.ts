// A dead worker is replaced, also if the machine makes that difficult.
import { readdirSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { temporaryDirectory } from '../../support/directory.ts'
import { eventually } from '../../support/eventually.ts'
import { longTest } from '../../support/long-test.ts'
import { WorkersProcess } from './servers.ts'

/** Kills the first worker, and waits until its successor has joined. */
async function replace(server: WorkersProcess): Promise<void> {
  const pid = server.pids.get(1)!
  process.kill(pid, 'SIGKILL')
  const joined = new RegExp(`"pid":(?!${pid},).*"worker":1,.*the cluster has changed`)
  await eventually(() => joined.test(server.stderr), 'a new worker joining')
}

longTest('a process that cannot be created is tried again', async (t) => {
  const env = {
    TMPDIR: temporaryDirectory(t),
    NODE_OPTIONS: `--import ${join(import.meta.dirname, 'failing-fork.ts')}`
  }
  const server = new WorkersProcess(t, 2, 'memory:', [], env)
  await server.ready()
  await replace(server)
  t.regex(server.stderr, /ENOENT.*ENOMEM/s)
  t.is((await server.kill('SIGTERM')).code, 0)
})

longTest('a new worker reaches the store after the temporary files were removed', async (t) => {
  const folder = temporaryDirectory(t)
  const ours = () => readdirSync(folder).filter((name) => name.startsWith('fastify-seata-'))
  const server = new WorkersProcess(t, 2, 'memory:', [], { TMPDIR: folder })
  await server.ready()
  rmSync(join(folder, ours()[0]!), { recursive: true })
  await replace(server)
  t.is((await server.kill('SIGTERM')).code, 0)
  t.deepEqual(ours(), [])
})
