// `start --workers`: to clients and operators, several processes are one.
import test from 'ava'
import { temporaryDirectory } from '../../support/directory.ts'
import { eventually } from '../../support/eventually.ts'
import { longTest } from '../../support/long-test.ts'
import { withPrograms } from '../../support/skip.ts'
import { promtool } from '../../traces/prometheus.ts'
import { connectToAll, ended, WorkersProcess } from './servers.ts'

const WORKERS = 3

interface Detail {
  readonly connections: number
  readonly fragments: readonly { readonly leader: string }[]
}

longTest('all workers serve one address, and tell people of everything', async (t) => {
  const server = new WorkersProcess(t, WORKERS, `sqlite:${temporaryDirectory(t)}`)
  const { port } = await server.ready()
  t.is(await server.get('/health'), 'ok')

  const clients = (await connectToAll(t, { port, httpPort: server.httpPort }, WORKERS)).map(({ client }) => client)
  for (const [i, client] of clients.entries()) {
    await client.registerRM(`db-${i}`)
  }
  const xids = await Promise.all(clients.map(async (client, i) => (await client.begin(`transaction ${i}`)).xid))
  for (const [i, client] of clients.entries()) {
    // Any worker serves any transaction, and reaches every resource manager.
    const resource = `db-${(i + 1) % clients.length}`
    t.is((await client.register(xids[i]!, resource, 0, `t:${i}`)).resultCode, 1)
  }

  // The last worker takes its share of the fragments when the others already serve.
  await eventually(async () => {
    const { connections, fragments } = await server.get<Detail>('/health/detail')
    const leaders = new Set(fragments.flatMap(({ leader }) => leader || []))
    return connections === clients.length && fragments.length === 2 * WORKERS && leaders.size === WORKERS
  }, 'all clients in /health/detail, and fragments at each worker')
  const list = async (path: string) => (await server.get<{ items: Record<string, string>[] }>(path)).items
  const connected = await list('/api/v1/clients')
  t.is(connected.length, clients.length)
  const live = await list('/api/v1/transactions')
  t.deepEqual(live.map(({ xid }) => xid).sort(), [...xids].sort())
  const { nodes } = await server.get<{ nodes: object[] }>('/metadata/v1/cluster')
  const at = (port: number) => ({ host: '127.0.0.1', port })
  const metadata = { external: [{ host: '127.0.0.1', controlPort: server.httpPort, transactionPort: port }] }
  t.deepEqual(nodes, [
    { control: at(server.httpPort), transaction: at(port), metadata, group: 'default', role: 'LEADER' }
  ])

  for (const [i, client] of clients.entries())
    t.is((await (i % 2 === 0 ? client.commit(xids[i]!) : client.rollback(xids[i]!))).resultCode, 1)

  // Stopped by Ctrl-C, which the terminal sends to all processes.
  const pids = [...server.pids.values()]
  t.is(pids.length, WORKERS)
  const [since, said] = [performance.now(), server.stderr.length]
  for (const pid of pids) process.kill(pid, 'SIGINT')
  t.deepEqual(await server.kill('SIGINT'), { code: 0, signal: null })
  t.log(`stopped within ${Math.round(performance.now() - since)} ms`)
  await ended(pids)
  const warnings = server.stderr
    .slice(said)
    .split('\n')
    .filter((line) => /"level":[456]0/.test(line))
  t.deepEqual(warnings, [])
})

longTest('each page of metrics has those of all workers, in both formats', async (t) => {
  const server = new WorkersProcess(t, WORKERS, 'memory:')
  await server.ready()
  const scrape = async (accept: string) => {
    const answer = await fetch(`http://127.0.0.1:${server.httpPort}/metrics`, { headers: { accept } })
    return answer.text()
  }
  const connections = /^seata_gateway_connections\{worker="(\d)"\} 0$/gm
  for (let i = 0; i < 2 * WORKERS; i++) {
    for (const accept of ['text/plain', 'application/openmetrics-text']) {
      // A worker that answers late is left out of a page.
      let page = ''
      const workers = () => [...page.matchAll(connections)].map(([, worker]) => worker).sort()
      await eventually(async () => {
        page = await scrape(accept)
        return workers().length >= WORKERS
      }, 'a page with all workers')
      t.deepEqual(workers(), ['1', '2', '3'])
      const described = [...page.matchAll(/^# TYPE (\S+)/gm)].map(([, name]) => name)
      t.is(new Set(described).size, described.length, 'each metric is described once')
      const series = [...page.matchAll(/^([^#{\s]+(?:\{.*\})?) /gm)].map(([, name]) => name)
      t.is(new Set(series).size, series.length, 'no series is there twice')
      t.is(page.endsWith('\n# EOF\n'), accept !== 'text/plain')
    }
  }
})

const withPromtool = withPrograms(['promtool'], longTest)

withPromtool('Prometheus finds no error in the metrics of all workers', async (t) => {
  const server = new WorkersProcess(t, 2, 'memory:')
  const page = await (await fetch(`http://127.0.0.1:${(await server.ready()).httpPort}/metrics`)).text()
  t.deepEqual(
    promtool(page).filter((line) => /error/.test(line)),
    []
  )
})

longTest('workers start however long their code takes to load', async (t) => {
  // Node.js reads messages meanwhile. Tools that people load in this way, for traces for example, have the same effect.
  const pause = 'data:text/javascript,await(new%20Promise((r)=>setTimeout(r,500)))'
  const server = new WorkersProcess(t, 2, 'memory:', [], { NODE_OPTIONS: `--import=${pause}` })
  await server.ready()
  t.is(await server.get('/health'), 'ok')
})

test.serial('the first start fails if a worker ends', async (t) => {
  const end = 'data:text/javascript,if(process.send)process.exit(3)'
  const server = new WorkersProcess(t, 2, 'memory:', [], { NODE_OPTIONS: `--import=${end}` })
  t.deepEqual(await server.exited, { code: 1, signal: null })
  t.regex(server.stderr, /^fastify-seata: worker \d ended before it was ready: exit code 3$/m)
  t.notRegex(server.stderr, /is replaced/)
})
