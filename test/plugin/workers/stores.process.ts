// A store belongs to no number of workers: any start goes on with it, and a mistake at the start disturbs nobody.
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { ExecutionContext } from 'ava'
import type { SeataClient } from '../../client/client.ts'
import { temporaryDirectory } from '../../support/directory.ts'
import { longTest } from '../../support/long-test.ts'
import { connect, ServerProcess } from '../../support/processes.ts'
import { expectAll } from '../../upgrade/contents.ts'
import { DATA_SETS, load, putFiles } from '../../upgrade/stored.ts'
import { WorkersProcess } from './servers.ts'

async function client(t: ExecutionContext, port: number): Promise<SeataClient> {
  const client = await connect(t, { port, timeoutMs: 60_000 })
  await client.registerTM()
  await client.registerRM('db')
  return client
}

/** Begins a transaction with a locked row in each of many tables. */
async function begin(server: SeataClient, round: number): Promise<string[]> {
  const xids: string[] = []
  for (let i = 0; i < 12; i++) {
    const { xid } = await server.begin(`round ${round}`, 600_000)
    const { resultCode, msg } = await server.register(xid, 'db', 0, `t${i}:${round}`)
    if (resultCode !== 1) throw new Error(msg)
    xids.push(xid)
  }
  return xids
}

longTest('the number of workers may change with every start, also to a single process', async (t) => {
  const kv = `sqlite:${temporaryDirectory(t)}`
  const plain = () => new ServerProcess(t, ['start', '--port', '0', '--http-port', '0', '--kv', kv])
  const live: string[] = []
  // A single process creates the store.
  for (const [round, workers] of [1, 3, 2, 4, 1, 2].entries()) {
    const server = workers === 1 ? plain() : new WorkersProcess(t, workers, kv)
    const { port, httpPort } = await server.ready()
    t.is(await (await fetch(`http://127.0.0.1:${httpPort}/health`)).text(), '"ok"')
    if (server instanceof WorkersProcess) t.is((await server.nodes()).length, workers)
    const tm = await client(t, port)
    for (const xid of live) t.is((await tm.status(xid)).globalStatus, 1, `${xid} with ${workers} workers`)
    if (live.length > 0) {
      const { xid: other } = await tm.begin()
      const refused = await tm.register(other, 'db', 0, `t0:${round - 1}`)
      t.is(refused.resultCode, 0, 'rows stay locked')
      await tm.rollback(other)
      // Half of them end here.
      for (const xid of live.splice(0, 6)) t.is((await tm.commit(xid)).resultCode, 1)
    }
    live.push(...(await begin(tm, round)))
    // Every second time it is killed.
    if (round % 2 === 0) await server.kill('SIGKILL')
    else t.is((await server.kill('SIGTERM')).code, 0, server.stderr)
  }
})

for (const name of DATA_SETS.filter((name) => /-(sqlite|lmdb)$/.test(name)))
  longTest(`workers open ${name}, which a released version wrote`, async (t) => {
    const { contents, values } = load(name)
    const folder = temporaryDirectory(t)
    putFiles(folder, values)
    // What is open in it would have timed out long ago.
    const clock = {
      NODE_OPTIONS: `--import ${join(import.meta.dirname, 'clock.ts')}`,
      TEST_CLOCK_AHEAD: String(contents.writtenAt - Date.now())
    }
    const server = new WorkersProcess(t, 2, `${name.split('-')[1]}:${folder}`, [], clock)
    const { port } = await server.ready()
    await expectAll(t, port, contents, () => server.counts())
  })

longTest('a start with workers leaves a process alone that has its port, or its folder', async (t) => {
  const folder = temporaryDirectory(t)
  const kv = `sqlite:${folder}`
  const server = new WorkersProcess(t, 2, kv)
  const { port, httpPort } = await server.ready()
  const xids = await begin(await client(t, port), 0)
  const refused = async (second: ServerProcess, message: RegExp) => {
    t.deepEqual(await second.exited, { code: 1, signal: null })
    t.regex(second.stderr, message)
    t.is(second.stdout, '')
  }
  const inUse = /EADDRINUSE 127.0.0.1:\d+: another process uses this port/
  const same = (...more: string[]) => ['start', '--kv', kv, ...more]
  await refused(new ServerProcess(t, same('--workers', '2', '--port', `${port}`, '--http-port', '0')), inUse)
  await refused(new ServerProcess(t, same('--workers', '2', '--port', '0', '--http-port', `${httpPort}`)), inUse)
  const isUsed = /cannot open the store sqlite:\S+: a coordinator with workers is using it/
  await refused(new ServerProcess(t, same('--workers', '2', '--port', '0', '--http-port', '0')), isUsed)
  await refused(new ServerProcess(t, same('--port', '0', '--http-port', '0')), isUsed)
  t.is(await server.get('/health'), 'ok')
  const tm = await client(t, port)
  for (const xid of xids) t.is((await tm.commit(xid)).resultCode, 1)
  t.is(server.pids.size, 2)
  t.false(/"level":50/.test(server.stderr), server.stderr)
})

longTest('a store that cannot be opened ends the start, and the message says why', async (t) => {
  const file = join(temporaryDirectory(t), 'file')
  writeFileSync(file, '')
  const server = new WorkersProcess(t, 2, `sqlite:${file}/data`)
  t.deepEqual(await server.exited, { code: 1, signal: null })
  t.regex(server.stderr, /^fastify-seata: cannot open the store sqlite:\S+: ENOTDIR.*\/file\/data'$/m)
})

longTest('a wrong option that only a worker finds ends the start with code 2', async (t) => {
  const server = new WorkersProcess(t, 2, 'memory:', ['--tls', 'required'])
  t.deepEqual(await server.exited, { code: 2, signal: null })
  t.regex(server.stderr, /^fastify-seata: .*tls is required, which needs tlsCert/m)
})
