// The parts of which workers are made: their number, their addresses, and the page with the metrics of all.
import { mkdirSync } from 'node:fs'
import { join as joinPath } from 'node:path'
import test from 'ava'
import { type Config, configure } from '../../../plugin/config/config.ts'
import { workersOf } from '../../../plugin/config/options/workers.ts'
import { WorkerContext } from '../../../plugin/server/worker-context.ts'
import type { Assignment, ClientsHealth } from '../../../plugin/server/worker-messages.ts'
import { mergePages } from '../../../plugin/telemetry/merge-pages.ts'
import { clusterNode, gatewayIn, localNode, nameOf } from '../../../plugin/workers/configs.ts'
import { WorkersStore } from '../../../plugin/workers/store.ts'
import { ClusterState } from '../../../tc-core/cluster/metadata/cluster-state.ts'
import { adaptToWorkers, hasWorkers, workerName } from '../../../tc-core/cluster/metadata/local-workers.ts'
import { become, join } from '../../../tc-core/cluster/metadata/placement.ts'
import { lockFolder } from '../../../tc-core/storage/shared/folder-lock.ts'
import { temporaryDirectory } from '../../support/directory.ts'

const assigned = (config: Config, number: number, name = 'n') =>
  ({ config, name, number, kv: 'shared:/x' }) as Assignment

test('auto leaves a core for the store, and a machine with one or two cores has a single process', (t) => {
  const auto = [1, 2, 3, 4, 8, 64].map((cores) => workersOf('auto', cores))
  t.deepEqual(auto, [1, 1, 2, 3, 7, 32])
  t.deepEqual([workersOf('1', 8), workersOf('12', 2)], [1, 12])
  t.is(configure({}, 'start').workers, '1')
  for (const workers of ['0', '100', 'many', '1.5'])
    t.throws(() => configure({ workers }, 'start'), { message: /workers is .* but must be auto, or a whole number/ })
  t.throws(() => configure({ workers: '2', kv: 'etcd:/var/lib/seata' }, 'node'), { message: /is a single process/ })
})

test('the ports of nodes follow one another, and every name is unique', (t) => {
  const config = configure({ name: 'n1', httpPort: 7191, link: '10.0.0.1:9091', advertise: 'host:9191' }, 'node')
  const name = nameOf('node', config)
  const both = [1, 2].map((number) => clusterNode(assigned(config, number, name)))
  t.deepEqual(
    both.map(({ name, httpPort, link, advertise }) => [name, httpPort, link, advertise]),
    [
      ['n1-1', 7192, '10.0.0.1:9091', 'host:9191'],
      ['n1-2', 7193, '10.0.0.1:9092', 'host:9192']
    ]
  )
  t.regex(nameOf('node', configure({ httpPort: 7000 }, 'node')), /-8900$/)
  t.regex(nameOf('gateway', configure({ nodes: 'a:1' }, 'gateway')), /:[0-9a-f]{6}$/)
})

test('the node in a worker of start is reached by other workers only, and the gateway has the options of the command', (t) => {
  const options = {
    host: '0.0.0.0',
    httpPort: 7091,
    maxBranches: 7,
    tls: 'required',
    tlsCert: '/cert',
    name: undefined
  }
  const config = configure(options, 'start')
  const node = localNode(assigned(config, 2))
  t.like(node, { name: 'worker:2', host: '127.0.0.1', link: '127.0.0.1:0', httpPort: 0, kv: 'shared:/x' })
  t.like(node, { maxBranches: 7, tls: 'optional', tlsCert: '', replicas: 2 })
  t.regex(node.consoleUrl, /^https:\/\/[\d.]+:7091\/ui\/$/)
  const gateway = gatewayIn(assigned(config, 2), '127.0.0.1:1')
  t.like(gateway, { name: 'n-2', host: '0.0.0.0', port: 8091, nodes: '127.0.0.1:1', maxBranches: 7, tls: 'required' })
})

test('any worker tells of all: troubles once, clients together, and one gateway', (t) => {
  const one = new WorkerContext(1)
  const clients = (connections: number): ClientsHealth => ({ connections, parked: 1, registries: [] })
  one.addUrl('http://a')
  one.setNodeHealth(() => ['the disk is full'])
  one.setClientHealth(() => clients(2))
  one.addAuditLog({ health: { trouble: null, waiting: 1, lost: 0 } })
  const auditLogs = ['ENOSPC', 'ENOSPC', 'EIO'].map((trouble) => ({ trouble, waiting: 2, lost: 3 }))
  const troubles = ['the disk is full', 'fragment 1']
  one.others = [{ keys: [], urls: ['http://b'], troubles, clients: clients(3), auditLogs }]
  t.deepEqual(one.audit, { trouble: 'ENOSPC; EIO', waiting: 7, lost: 9 })
  t.deepEqual(one.urls, ['http://a', 'http://b'])
  t.deepEqual(one.troubles, ['the disk is full', 'fragment 1'])
  t.deepEqual(one.clients, { connections: 5, parked: 2, registries: [] })
  one.setControl('own', 'shared')
  const gateways = ['own', 'b'].map((control) => ({ name: control, transaction: 'seata:1', control }))
  t.deepEqual(one.shownAsOne(gateways), [{ name: 'own', transaction: 'seata:1', control: 'shared' }])

  // In a cluster, there are gateways of other machines, which have other addresses.
  const gateway = new WorkerContext(1)
  gateway.setControl('own', 'shared')
  const other = { name: 'c', transaction: 'elsewhere:1', control: 'c' }
  t.deepEqual(
    gateway.shown([...gateways, other]).map(({ control }) => control),
    ['shared', 'shared', 'c']
  )
})

test('all samples of a metric stand below its description, whatever is in their labels', (t) => {
  const page = (worker: number, end = '') =>
    [
      '# HELP a of {all}\n# TYPE a gauge',
      `a{worker="${worker}"} 1`,
      `a{name="b} \\"2\\" # c",worker="${worker}"} 2 # {trace_id="x"} 3`,
      '# HELP empty nothing yet\n# TYPE empty counter',
      `# HELP b of one\n# TYPE b gauge\nb{worker="${worker}"} ${worker}\n${end}`
    ].join('\n')
  const merged = mergePages([page(1), page(2), page(2)])
  t.is(
    merged,
    `# HELP a of {all}
# TYPE a gauge
a{worker="1"} 1
a{name="b} \\"2\\" # c",worker="1"} 2 # {trace_id="x"} 3
a{worker="2"} 1
a{name="b} \\"2\\" # c",worker="2"} 2 # {trace_id="x"} 3
# HELP empty nothing yet
# TYPE empty counter
# HELP b of one
# TYPE b gauge
b{worker="1"} 1
b{worker="2"} 2
`
  )
  t.regex(mergePages([page(1, '# EOF\n'), page(2, '# EOF\n')]), /[^F]\n# EOF\n$/)
})

test('a folder has one lock, which is free again when it is released', (t) => {
  const url = `sqlite:${temporaryDirectory(t)}`
  const unlock = lockFolder(url)
  t.throws(() => lockFolder(url), { message: /is using it/ })
  unlock()
  t.notThrows(() => lockFolder(url)())
  t.notThrows(() => lockFolder('redis://127.0.0.1:1')())
})

test('the socket of the store has a short path, also if that of the folder for temporary files is long', (t) => {
  const { TMPDIR } = process.env
  const folder = joinPath(temporaryDirectory(t), 'x'.repeat(80))
  mkdirSync(folder)
  process.env.TMPDIR = folder
  t.teardown(() => {
    if (TMPDIR === undefined) delete process.env.TMPDIR
    else process.env.TMPDIR = TMPDIR
  })
  const path = new WorkersStore().kv.replace('shared:', '')
  t.true(`${path}.4194304`.length <= 103, path)
})

test('the options of a start count also if its store has recorded others, and members without a worker go', (t) => {
  const state = new ClusterState()
  const member = (number: number) => ({ name: workerName(number), link: `127.0.0.1:${number}`, http: '127.0.0.1:9' })
  const rules = { fragments: 4, lockParts: 1, replicas: 2, settings: { maxTransactions: 100 } }
  for (const number of [1, 2, 3]) for (const effect of join(state, member(number), rules)) state.apply(effect)
  t.deepEqual(adaptToWorkers(state, { count: 3, maxTransactions: 100 }), [])
  for (const effect of adaptToWorkers(state, { count: 2, maxTransactions: 7 })) state.apply(effect)
  t.is(state.settings.maxTransactions, 7)
  t.deepEqual([...state.members.keys()], ['worker:1', 'worker:2'])
  for (let fragment = 0; fragment < 4; fragment++)
    t.deepEqual([...state.nodesOf(fragment)].sort(), ['worker:1', 'worker:2'])
  for (const effect of adaptToWorkers(state, null)) state.apply(effect)
  t.is(state.members.size, 0)
  t.false(hasWorkers(state))
})

test('drained workers lead again after a start, because the others may be gone', (t) => {
  for (const count of [2, 3]) {
    const state = new ClusterState()
    const rules = { fragments: 6, lockParts: 1, replicas: 2 }
    const names = [1, 2, 3].map(workerName)
    for (const name of names)
      for (const effect of join(state, { name, link: name, http: name }, rules)) state.apply(effect)
    for (const name of names.slice(0, 2))
      for (const effect of become(state, name, 'draining', rules)) state.apply(effect)
    for (const effect of adaptToWorkers(state, { count, maxTransactions: 100 })) state.apply(effect)
    t.deepEqual(state.named('member'), names.slice(0, count))
    for (let fragment = 0; fragment < 6; fragment++) t.is(state.nodesOf(fragment).length, 2)
  }
})
