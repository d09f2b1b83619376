// Prometheus scrapes a cluster with the settings of examples/tracing. Every query of its dashboards returns data, and latencies have exemplars
// that lead to traces.
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { parse } from 'yaml'
import { DASHBOARDS } from '../../examples/tracing/grafana/dashboards.ts'
import { readArguments } from '../../plugin/commands/common/arguments.ts'
import { Cluster } from '../e2e/cluster.ts'
import { Judge } from '../e2e/judge.ts'
import { Load } from '../e2e/load.ts'
import { EtcdServers } from '../kv/etcd.ts'
import { eventually } from '../support/eventually.ts'
import { longTest } from '../support/long-test.ts'
import { Receiver } from '../tracing/receiver.ts'
import { runQueries, troubleMaker } from './dashboards.ts'
import { Prometheus, promtool } from './prometheus.ts'

const EXAMPLE = join(import.meta.dirname, '../../examples/tracing')

interface Settings {
  global: object
  rule_files: string[]
  scrape_configs: { authorization?: object; static_configs: { targets: string[]; labels: Record<string, string> }[] }[]
}

const settings = () => parse(readFileSync(join(EXAMPLE, 'prometheus.yml'), 'utf8')) as Settings

longTest('promtool accepts the metrics, and every query of the dashboards of metrics returns data', async (t) => {
  const receiver = await Receiver.start(t)
  const etcd = await EtcdServers.start(1)
  t.teardown(() => etcd.stop())
  const cluster = new Cluster(t, etcd.url, [], { OTEL_EXPORTER_OTLP_ENDPOINT: receiver.endpoint })
  for (const name of ['n1', 'n2', 'n3']) await cluster.node(name)
  const gateways = [await cluster.gateway(), await cluster.gateway()]
  await cluster.settled()
  const here = settings()
  here.global = { scrape_interval: '1s', evaluation_interval: '1s' }
  here.rule_files = [join(EXAMPLE, '../prometheus/rules.yml')]
  // Jaeger has its own test.
  here.scrape_configs.length = 1
  // These processes listen on loopback. test/containers tries the token.
  delete here.scrape_configs[0]!.authorization
  const ports = [[...cluster.nodes.values()].map(({ httpPort }) => httpPort), gateways.map(({ httpPort }) => httpPort)]
  for (const [i, config] of here.scrape_configs[0]!.static_configs.entries()) {
    t.is(config.targets.length, ports[i]!.length)
    config.targets = ports[i]!.map((port) => `127.0.0.1:${port}`)
  }
  const prometheus = await Prometheus.start(t, here)
  const load = new Load(gateways[0]!.port, new Judge(), 3)
  t.teardown(() => load.kill())
  const running = load.run(8)
  // Kill a node, so that requests are parked and retried.
  await load.more(100)
  await cluster.nodes.get('n3')!.process.kill('SIGKILL')
  await load.more(200, 'after the kill')
  // Rates need counters that have grown since the first scrape.
  const trouble = await troubleMaker(t, gateways[1]!.port)
  await eventually(
    async () => (await trouble()) && (await prometheus.values('rate(seata_exception[1m]) > 0')).length > 0
  )
  t.true((await runQueries(DASHBOARDS.cluster, { prometheus })) > 20)
  t.true((await runQueries(DASHBOARDS.transactions, { prometheus })) > 10)
  const alerts = () => prometheus.labels('ALERTS{alertstate="firing"}', 'alertname')
  await eventually(async () => (await alerts()).includes('SeataTransactionsFailed'), 'the alert of the rules')
  await eventually(async () => (await prometheus.values('sum(seata_gateway_requests_total) > 0')).length === 1)
  await eventually(async () => (await prometheus.values('count(up == 1)'))[0] === 4, 'four of five that are up')
  for (const metric of ['seata_gateway_request_duration_seconds_bucket', 'seata_log_append_duration_seconds_bucket']) {
    const found = async () => (await prometheus.traces(metric)).filter((id) => receiver.traces.has(id))
    await eventually(async () => (await found()).length > 0, `${metric}: an exemplar with its trace`)
  }
  const scraped = await (await fetch(`http://127.0.0.1:${ports[1]![0]}/metrics`)).text()
  // Known complaints: Seata's label is in camelCase, and some metrics of the Prometheus client have unusual names.
  const known = /^(seata_(exception|transaction) label names|nodejs_active_\w+ non-counter)/
  t.deepEqual(
    promtool(scraped).filter((line) => !known.test(line)),
    []
  )
  load.stop()
  await running
  await load.close()
})

longTest('all services, ports and options in the overlay of the example exist', (t) => {
  const base = parse(readFileSync(join(EXAMPLE, '../compose/compose.yaml'), 'utf8'), { merge: true })
  const overlay = parse(readFileSync(join(EXAMPLE, 'compose.yaml'), 'utf8'), { merge: true })
  for (const name of readFileSync(join(EXAMPLE, '.env'), 'utf8').trim().split('=')[1]!.split(':'))
    t.notThrows(() => readFileSync(join(EXAMPLE, name)), name)
  for (const [name, { environment, volumes = [] }] of Object.entries<any>(overlay.services)) {
    const below = base.services[name]
    // The file of SEATA_CONFIG exists only in the containers.
    const variables = { ...below?.environment, ...environment, SEATA_CONFIG: undefined }
    if (below) t.deepEqual(readArguments(below.command[0], [], variables).unknownVariables, [])
    for (const volume of volumes) {
      const [path = ''] = String(volume).split(':')
      if (!(path in overlay.volumes)) t.notThrows(() => readdirOrFile(join(EXAMPLE, '../compose', path)), path)
    }
  }
  for (const { targets } of settings().scrape_configs[0]!.static_configs) {
    for (const target of targets) {
      const [name = '', port] = target.split(':')
      t.is(base.services[name].environment.SEATA_HTTP_PORT ?? '7191', port)
    }
  }
})

function readdirOrFile(path: string): unknown {
  return /\.ya?ml$/.test(path) ? readFileSync(path) : readdirSync(path)
}
