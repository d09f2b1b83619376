// What a node says about mistakes in its list of stores, with real servers.
import { eventually } from '../support/eventually.ts'
import { longTest } from '../support/long-test.ts'
import { ServerProcess } from '../support/processes.ts'
import { RedisServer } from './redis-server.ts'

longTest('a new cluster does not start with a wrong list of stores, says why, and shows no password', async (t) => {
  const servers = await Promise.all([[], [], ['--requirepass', 'secret']].map((options) => RedisServer.start(options)))
  t.teardown(() => Promise.all(servers.map((server) => server.end())))
  const [first, second, locked] = servers.map(({ port }) => `127.0.0.1:${port}`)
  let clusters = 0
  const start = (stores: string) => {
    const own = ['--cluster', `c${++clusters}`, '--link', '127.0.0.1:0', '--http-port', '0']
    return new ServerProcess(t, ['node', ...own, '--kv', `redis://${first}`, '--stores', stores])
  }
  for (const [stores, reason] of [
    [`redis://${second} redis://${second}?connections=1`, /in the option stores twice/],
    [`redis://${first}?connections=1`, /is the first store of a cluster/],
    [`redis://:another-secret@${locked}`, /WRONGPASS/],
    [`redis://:secret@${locked} sqlite:data`, /must be URLs of etcd or Redis-compatible stores/]
  ] as const) {
    const node = start(stores)
    t.not((await node.exited).code, 0, stores)
    t.regex(node.stderr, reason)
    t.notRegex(node.stderr, /secret/)
  }
  await servers[2]!.kill()
  const waiting = start(`redis://:secret@${locked}`)
  await eventually(() => waiting.stderr.includes('a new cluster waits for all of its stores'), 'the warning')
  await servers[2]!.start()
  await waiting.line(/node, links on/)
  t.notRegex(waiting.stdout + waiting.stderr, /secret/)
})
