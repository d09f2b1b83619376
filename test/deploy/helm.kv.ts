// The Helm chart, rendered by the real `helm`. Its pods are started as processes.

import { spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { get } from 'node:http'
import { join } from 'node:path'
import type { ExecutionContext } from 'ava'
import { parse } from 'yaml'
import { OPEN_WORDS } from '../../plugin/config/options/open.ts'
import { isSecret, OPTIONS } from '../../plugin/config/options/options.ts'
import { VERSION } from '../../plugin/system/version.ts'
import { BranchType, GlobalStatus } from '../../tc-core/wire/messages/codes.ts'
import { EtcdServers } from '../kv/etcd.ts'
import { RULES } from '../plugin/security/access-files.ts'
import { createCertificate } from '../plugin/security/tls/certificates.ts'
import { eventually } from '../support/eventually.ts'
import { longTest } from '../support/long-test.ts'
import { freePort } from '../support/ports.ts'
import { connect, ServerProcess } from '../support/processes.ts'
import { withPrograms } from '../support/skip.ts'
import { SqlServer } from '../support/sql-server.ts'
import { checkout, LAST } from '../upgrade/released.ts'
import { CHART, helm, KEY, render, SECRETS } from './chart.ts'
import { cookieOfLink } from './console-link.ts'
import { POD_ADDRESSES, type Pod, Pods } from './pods.ts'
import { assertCommits } from './transaction.ts'

const test = withPrograms(['helm'])
const longHelmTest = withPrograms(['helm'], longTest)

async function freePorts(): Promise<object> {
  return { seata: await freePort(), http: await freePort(), link: await freePort(), etcd: await freePort() }
}

async function install(t: ExecutionContext, values: object, secrets: Record<string, object> = {}): Promise<Pods> {
  const existing = Object.entries(secrets).map(([name, stringData]) => ({
    kind: 'Secret',
    metadata: { name },
    stringData
  }))
  const pods = new Pods(t, [...render({ ports: await freePorts(), ...values }), ...existing])
  await pods.startAll()
  for (const pod of pods.all) {
    t.true((await pod.passes('startupProbe')) && (await pod.passes('livenessProbe')), pod.name)
    t.notRegex(pod.process.stderr, /is not an option/)
  }
  return pods
}

const commits = (t: ExecutionContext, pod: Pod) => assertCommits(t, pod.port('seata'), pod.ip)
const statusOf = async (pod: Pod, path: string) => (await fetch(`http://${pod.ip}:${pod.port('http')}${path}`)).status

test('one process keeps its data on the volume, takes options, and asks for a login', async (t) => {
  const values = { access: { file: RULES }, options: { snapshotBytes: 134_217_728, alertSecret: 'hidden' } }
  const pod = (await install(t, values)).named('seata-0')
  t.regex(await commits(t, pod), /^seata\.shop:\d+:\d+$/)
  t.true(existsSync(join(pod.root, 'data/sqlite/seata.db')))
  t.regex(pod.process.stderr, /"snapshotBytes":134217728/)
  t.regex(pod.process.stderr, /"alertSecret":"…"/)
  t.is(await statusOf(pod, '/health/detail'), 401)
})

longHelmTest('nodes use an external etcd, and a gateway stays in its Service while they are away', async (t) => {
  const etcd = await EtcdServers.start(1)
  t.teardown(() => etcd.stop())
  const values = {
    mode: 'cluster',
    store: { existingSecret: 'store' },
    clusterKey: { existingSecret: 'key' },
    nodes: { replicas: 1 },
    gateways: { replicas: 1 }
  }
  const pods = await install(t, values, {
    store: { url: etcd.url },
    key: { 'cluster-key': `${KEY.clusterKey.value}\n` }
  })
  const gateway = pods.named('seata-gateway-0')
  await commits(t, gateway)
  t.like(await pods.named('seata-node-0').process.kill('SIGTERM'), { code: 0 })
  await eventually(async () => (await statusOf(gateway, '/health')) === 503, 'the loss of the node')
  t.true((await gateway.passes('readinessProbe')) && (await gateway.passes('livenessProbe')))

  await gateway.process.kill('SIGKILL')
  pods.start(gateway)
  await eventually(() => gateway.passes('livenessProbe'), 'the start of the gateway')
  t.false(await gateway.passes('readinessProbe'), 'it has never reached its cluster')
})

test('two peers share a database, with users and encryption, and one serves alone', async (t) => {
  t.throws(() => render({ mode: 'peers' }), { message: /needs store.url/ })
  const { port } = await SqlServer.start(t, 'PostgreSQL')
  const url = `jdbc:postgresql://127.0.0.1:${port}/postgres?user=postgres`
  const authority = createCertificate({ name: 'authority' })
  const { cert, key } = createCertificate({ by: authority, names: ['seata.shop.svc'] })
  const values = { mode: 'peers', store: { url }, access: { file: RULES }, tls: { existingSecret: 'tls' } }
  const pods = await install(t, values, { tls: { 'tls.crt': cert, 'tls.key': key, 'ca.crt': authority.cert } })
  t.is(pods.all.length, 2)
  for (const pod of pods.all) await commits(t, pod)
  t.regex(await pods.exec(pods.all[0]!, 'console'), /^https:\S+ticket=/)
  await pods.named('seata-peer-0').process.kill('SIGKILL')
  await commits(t, pods.named('seata-peer-1'))
})

longHelmTest('a gateway stands in front of a server that speaks the protocol of Seata', async (t) => {
  const { port } = await new ServerProcess(t, ['start', '--kv', 'memory:', '--port', '0', '--http-port', '0']).ready()
  const values = { mode: 'java', upstream: { url: `java:file://127.0.0.1:${port}` }, gateways: { replicas: 1 } }
  const pods = await install(t, values)
  t.is(pods.all.length, 1)
  t.regex(await commits(t, pods.all[0]!), new RegExp(`:${port}:`))
})

longHelmTest('three nodes run etcd, with users and encryption, and are replaced one by one', async (t) => {
  const authority = createCertificate({ name: 'authority' })
  const { cert, key } = createCertificate({ by: authority, names: ['seata.shop.svc', '127.0.0.1', ...POD_ADDRESSES] })
  const values = { mode: 'cluster', etcd: {}, tls: { existingSecret: 'tls' }, access: { existingSecret: 'users' } }
  const pods = await install(t, values, {
    tls: { 'tls.crt': cert, 'tls.key': key, 'ca.crt': authority.cert },
    users: { 'access.yml': JSON.stringify(RULES) }
  })
  t.is(pods.all.length, 5)
  t.not(await statusOf(pods.named('seata-gateway-0'), '/health').catch(() => 0), 200, 'without encryption')
  for (const i of [2, 1, 0]) {
    const node = pods.named(`seata-node-${i}`)
    t.like(await node.process.kill('SIGTERM'), { code: 0 })
    await commits(t, pods.named(`seata-gateway-${i % 2}`))
    pods.start(node)
    await node.ready()
  }
})

longHelmTest(
  'the jobs move an open transaction from one process to a cluster, and keep the newest files',
  async (t) => {
    const values = {
      ports: await freePorts(),
      backup: { existingClaim: 'backups', keep: 2 },
      gateways: { replicas: 1 }
    }
    const single = await install(t, values)
    const upgrade = (more: object) => new Pods(t, render({ ...values, ...more }), single.folder)
    const lock = async (pod: Pod) => {
      const client = await connect(t, { host: pod.ip, port: pod.port('seata') })
      await client.registerTM()
      await client.registerRM('db')
      const { xid } = await client.begin('held', 3_600_000)
      return { client, xid, isGranted: (await client.register(xid, 'db', BranchType.AT, 'held:1')).resultCode === 1 }
    }
    const backUp = async (pods: Pods) => {
      const second = () => Math.floor(Date.now() / 1_000)
      const before = second()
      await eventually(() => second() > before, 'another name for the file')
      return /Wrote (\S+),/.exec(await pods.runJob())![1]!
    }
    await backUp(single)
    const held = await lock(single.named('seata-0'))
    await single.named('seata-0').process.kill('SIGKILL')
    const restore = await backUp(upgrade({ stop: 'clients' }))
    await t.throwsAsync(backUp(single), { message: /has moved/ })
    const restoring = upgrade({ mode: 'cluster', restore })
    t.deepEqual(restoring.all, [])
    await restoring.runJob()
    await t.throwsAsync(restoring.runJob(), { message: /is not empty/ })
    const cluster = upgrade({ mode: 'cluster' })
    await cluster.startAll()
    const gateway = cluster.named('seata-gateway-0')
    await eventually(async () => (await statusOf(gateway, '/health')) === 200, 'all leaders')
    t.is(await statusOf(gateway, '/health?probe=ready'), 200, 'on hold')
    const whileOnHold = await lock(gateway)
    for (const words of [['tx', 'pause', held.xid], ['end-hold']])
      await cluster.exec(gateway, ...words, '--reason', 'a test', '--yes')
    const rival = await lock(gateway)
    t.deepEqual([held.isGranted, whileOnHold.isGranted, rival.isGranted], [true, false, false])
    t.like(await rival.client.commit(rival.xid), { globalStatus: GlobalStatus.Committed })
    const newest = await backUp(cluster)
    t.deepEqual(readdirSync(join(single.folder, 'backups')).sort(), [restore, newest])
  }
)

test('a restore leaves the hold out only for a planned move', (t) => {
  for (const plannedMove of [true, false, null]) {
    const objects = render({ backup: { existingClaim: 'b' }, restore: 'file', plannedMove })
    t.is(JSON.stringify(objects).includes('--planned-move'), plannedMove === true)
  }
})

test('only nodes and backups may reach etcd, also after an upgrade that lacks the new values', (t) => {
  const objects = render({ mode: 'cluster', networkPolicy: null, stop: null, backup: { existingClaim: 'b' } })
  const spec = (kind: string) => objects.find((one) => one.kind === kind).spec
  const { podSelector, ingress } = spec('NetworkPolicy')
  const selects = ({ matchLabels }: any, { template }: any) =>
    Object.entries(matchLabels).every(([name, value]) => template.metadata.labels[name] === value)
  const portsFor = (pods: object) =>
    [2379, 2380, 2381, 2382, 7091, 9091].filter((port) =>
      ingress.some(
        ({ from, ports }: any) =>
          (from?.some((one: any) => selects(one.podSelector, pods)) ?? true) &&
          (ports?.some((one: any) => one.port === port) ?? true)
      )
    )
  t.true(selects(podSelector, spec('StatefulSet')))
  t.deepEqual(portsFor(spec('Deployment')), [7091, 9091])
  for (const pods of [spec('StatefulSet'), spec('CronJob').jobTemplate.spec]) t.is(portsFor(pods).length, 6)
  t.false(render({ mode: 'cluster', networkPolicy: false, backup: null }).some(({ kind }) => kind === 'NetworkPolicy'))
})

test('the chart has the version of the product, and its one file of alert rules', (t) => {
  const monitoring = { serviceMonitor: true, rules: true, tokenSecret: 'token' }
  t.notThrows(() => helm(['lint', '--strict', CHART], { ...SECRETS, mode: 'cluster', monitoring }))
  const objects = render({ mode: 'cluster', monitoring })
  const all = (kind: string) => objects.filter((one) => one.kind === kind)
  t.is(all('Deployment')[0].spec.template.spec.containers[0].image, `example.com/fastify-seata:${VERSION}`)
  t.deepEqual(all('PrometheusRule')[0].spec, parse(readFileSync(join(CHART, '../prometheus/rules.yml'), 'utf8')))

  const selects = (selector: object, labels: any) => Object.entries(selector).every(([k, v]) => labels[k] === v)
  const [{ spec: monitor }] = all('ServiceMonitor')
  for (const { spec } of [...all('Deployment'), ...all('StatefulSet')]) {
    const { labels } = spec.template.metadata
    t.is(all('PodDisruptionBudget').filter((budget) => selects(budget.spec.selector.matchLabels, labels)).length, 1)
    const [service, ...more] = all('Service').filter((one) => selects(one.spec.selector, labels))
    t.deepEqual(more, [])
    t.true(selects(monitor.selector.matchLabels, service.metadata.labels))
    t.is(service.metadata.labels[monitor.jobLabel], 'seata')
  }
})

test('a name, patches and further objects are applied, and no password is left in plain text', (t) => {
  const podPatch = {
    metadata: { labels: { team: 'pay' } },
    spec: { serviceAccountName: 'tc', priorityClassName: 'high' }
  }
  const objects = render({
    enabled: true,
    fullnameOverride: 'tc',
    mode: 'cluster',
    image: { repository: 'image', tag: 20_260_101 },
    backup: { existingClaim: 'backups' },
    podPatch,
    service: { type: 'NodePort', nodePort: 30_091, patch: { spec: { externalTrafficPolicy: 'Local' } } },
    extraObjects: [{ apiVersion: 'networking.k8s.io/v1', kind: 'Ingress', metadata: { name: 'tc' } }],
    options: { 'history-days': 7, alertSecret: 'hidden', registry: 'nacos://a:hidden@b', seata: { password: 'hidden' } }
  })
  const find = (kind: string) => objects.findLast((one) => one.kind === kind)
  for (const { metadata } of objects) t.regex(metadata.name, /^tc(-|$)/)
  for (const { spec } of [find('StatefulSet'), find('Deployment'), find('CronJob').spec.jobTemplate]) {
    t.like(spec.template, podPatch)
    t.is(spec.template.spec.containers[0].image, 'image:20260101')
  }
  t.like(find('Service').spec, { externalTrafficPolicy: 'Local', ports: [{ nodePort: 30_091 }] })
  t.truthy(find('Ingress'))
  t.notRegex(JSON.stringify(objects), /hidden/)
})

test('no option that holds a secret is in the ConfigMap', (t) => {
  const keys = OPTIONS.filter(isSecret).flatMap(({ key }) => (key === 'clusterKey' ? [] : key))
  const options = Object.fromEntries(keys.map((key) => [key, 'hidden'.repeat(6)]))
  t.notRegex(JSON.stringify(render({ options })), /hidden/)
})

test('with an access file, the Service sends the TM and the RM of a client to the same pod', (t) => {
  const affinity = (values: object) => render(values).find(({ kind }) => kind === 'Service').spec.sessionAffinity
  const access = { existingSecret: 'access' }
  t.is(affinity({}), undefined)
  t.is(affinity({ access }), 'ClientIP')
  t.is(affinity({ access: { file: { clients: { keys: { shop: { secret: 's' } } } } } }), 'ClientIP')
  t.is(affinity({ access, service: { patch: { spec: { sessionAffinity: 'None' } } } }), 'None')
})

test('a default release that is only rendered has no secret, is closed, and prints a link that logs in', async (t) => {
  t.deepEqual(render({ clusterKey: {} }), render({ clusterKey: {} }))
  const pods = await install(t, { clusterKey: {} })
  const pod = pods.named('seata-0')
  for (const path of ['/api/v1/transactions', '/metrics']) t.is(await statusOf(pod, path), 401)
  const api = `http://${pod.ip}:${pod.port('http')}/api/v1`
  const cookie = await cookieOfLink(await pods.exec(pod, 'console'), api)
  t.is((await fetch(`${api}/transactions`, { headers: { cookie } })).status, 200)
  t.true(existsSync(join(pod.root, `data/fastify-seata/key-${pod.port('http')}`)), 'the key is on the volume')
})

test('the value open takes the words of the option, and lets Prometheus in', async (t) => {
  const { properties } = JSON.parse(readFileSync(join(CHART, 'values.schema.json'), 'utf8'))
  t.deepEqual(properties.open.items.enum, [...OPEN_WORDS])
  const pod = (await install(t, { open: ['metrics'], monitoring: { serviceMonitor: true } })).named('seata-0')
  t.deepEqual([await statusOf(pod, '/metrics'), await statusOf(pod, '/api/v1/transactions')], [200, 401])
})

test('a caller without a login may use the names of the Service, and those of allowedHosts', async (t) => {
  const pod = (await install(t, { open: ['api'], options: { allowedHosts: ['tc.example'] } })).named('seata-0')
  const statusAs = async (host: string) => {
    const asked = get({ host: pod.ip, port: pod.port('http'), path: '/api/v1/transactions', headers: { host } })
    const [answer] = await once(asked, 'response')
    return answer.resume().statusCode
  }
  for (const host of ['seata', 'seata.shop:7091', 'seata.shop.svc', 'seata.shop.svc.cluster.local', 'tc.example']) {
    t.is(await statusAs(host), 200, host)
  }
  t.not(await statusAs('seata.elsewhere'), 200)
})

test('a pod that kubectl scale adds neither starts nor gets clients', (t) => {
  const starts = (objects: any[], POD: string) => {
    const [{ command }] = objects.find(({ kind }) => kind === 'StatefulSet').spec.template.spec.initContainers
    return spawnSync(command[0], command.slice(1), { env: { ...process.env, POD } }).status === 0
  }
  const single = render({ podPatch: { spec: { initContainers: [{ name: 'own' }] } } })
  t.deepEqual([starts(single, 'seata-0'), starts(single, 'seata-1')], [true, false])
  t.regex(JSON.stringify(single), /"name":"own"/)
  const cluster = render({ mode: 'cluster' })
  t.deepEqual([starts(cluster, 'seata-node-2'), starts(cluster, 'seata-node-3')], [true, false])
  // The only pod must get its clients also while it waits for a durable store.
  t.like(single.find(({ kind }) => kind === 'Service').spec, {
    publishNotReadyAddresses: true,
    selector: { 'statefulset.kubernetes.io/pod-name': 'seata-0' }
  })
})

test('neither Helm nor Argo CD deletes the volume of a restore', (t) => {
  for (const mode of ['single', 'cluster']) {
    const objects = render({ mode, restore: 'file', backup: { existingClaim: 'backups' } })
    t.like(objects.find(({ kind }) => kind === 'PersistentVolumeClaim').metadata.annotations, {
      'helm.sh/resource-policy': 'keep',
      'argocd.argoproj.io/sync-options': 'Prune=false'
    })
  }
})

longHelmTest('the pods of the last chart are replaced one by one, and go back', async (t) => {
  const released = checkout(LAST)
  const values = { mode: 'cluster', ports: await freePorts(), gateways: { replicas: 1 } }
  const before = new Pods(t, render(values, join(released, 'examples/helm')))
  const after = new Pods(t, render(values), before.folder)
  for (const pod of before.all) before.start(pod, released)
  for (const pod of before.all) await pod.ready()
  const replace = async (from: Pods, to: Pods, version?: string) => {
    for (const name of ['seata-node-2', 'seata-gateway-0', 'seata-node-1', 'seata-node-0']) {
      t.like(await from.named(name).process.kill('SIGTERM'), { code: 0 })
      to.start(to.named(name), version)
      await to.named(name).ready()
      await commits(t, to.named('seata-gateway-0'))
    }
  }
  await replace(before, after)
  await replace(after, before, released)
})

test('values that cannot work are refused', (t) => {
  const refused: [object, RegExp][] = [
    [{ image: { repository: '' } }, /set image.repository/],
    [{ mode: 'cluster', clusterKey: {} }, /each rendering would make another key/],
    [{ mode: 'java', upstream: { existingSecret: 'java' }, clusterKey: {} }, /each rendering would make another key/],
    [{ clusterKey: { value: 'hidden' } }, /^(?!.*hidden).*fewer than 32 characters, which `open` cannot allow/s],
    [{ clusterKey: { value: '<the key of the cluster, from the vault>' } }, /is a placeholder/],
    [{ options: { 'accepted-cluster-key': 'short' } }, /fewer than 32/],
    [
      { mode: 'cluster', etcd: {} },
      /another certificate for etcd: set etcd.existingSecret.*add etcd to the value open/
    ],
    [{ mode: 'cluster', nodes: { replicas: 0 } }, /set stop=all/],
    [{ mode: 'cluster', nodes: { replicas: 6 } }, /found a second store/],
    [{ options: { open: 'api' } }, /set open instead of options.open/],
    [{ open: ['everything'] }, /open/],
    [{ monitoring: { serviceMonitor: true } }, /add metrics to the value open/],
    [{ clusterKey: { existingSecret: 'seata' } }, /overwrites the Secret/],
    [{ options: { histroyDays: 7 } }, /options.histroyDays is not an option/],
    [{ store: { url: 'jdbc:oracle://db?password=hidden' } }, /^(?!.*hidden).*store.url must be/s],
    [{ podPatch: { spec: { containers: [] } } }, /containers/],
    [{ mode: 'java' }, /needs upstream.url/],
    [{ backup: { schedule: '@daily' } }, /need backup.existingClaim/],
    [{ backup: { keep: 0 } }, /keep/],
    [{ mode: 'clustre' }, /mode/],
    [{ nodes: { replica: 5 } }, /replica/],
    [{ store: { url: 'sqlite:/tmp' } }, /url/],
    [{ options: { kv: 'etcd://a' } }, /set store.url instead of options.kv/],
    [{ ports: { http: null } }, /http/],
    [{ store: null }, /'store'|store is required/],
    [{ nodes: { replicas: '3' } }, /replicas/],
    [{ store: { moreUrls: ['etcd://a'] } }, /needs the mode cluster/],
    [{ access: { file: { ...RULES, open: [] } } }, /must include health/],
    [{ access: { file: RULES }, monitoring: { serviceMonitor: true } }, /the metrics need a login/]
  ]
  for (const [values, message] of refused) t.throws(() => render(values), { message })
  t.throws(() => helm(['template', 'a'.repeat(48), CHART], KEY), { message: /at most 47 characters/ })
})

const podOfPeers = (options: object) =>
  render({ mode: 'peers', store: { existingSecret: 'store' }, options }).find(({ kind }) => kind === 'Deployment').spec
    .template.spec

test('the grace period covers shutdownWait in any spelling and unit', (t) => {
  const cases: [options: object, seconds: number][] = [
    [{}, 13],
    [{ shutdownWait: '' }, 13],
    [{ shutdownWait: 60 }, 60],
    [{ 'shutdown-wait': 60 }, 60],
    [{ SHUTDOWN_WAIT: '60.0' }, 60],
    [{ shutdownWait: '1.5 min' }, 90],
    [{ shutdownWait: '20000ms' }, 20],
    [{ shutdownWait: 'PT1M30S' }, 90],
    [{ 'transport.shutdown.wait': 3 }, 13],
    [{ seata: { transport: { shutdown: { wait: 40 } } } }, 40]
  ]
  for (const [options, seconds] of cases)
    t.is(podOfPeers(options).terminationGracePeriodSeconds, 30 + seconds, JSON.stringify(options))
  for (const shutdownWait of ['soon', -1, 20.5])
    t.throws(() => podOfPeers({ shutdownWait }), { message: /whole number of seconds/ })
})

test('discoveryAddress replaces the default in any spelling', (t) => {
  t.regex(JSON.stringify(podOfPeers({})), /SEATA_DISCOVERY_ADDRESS/)
  t.notRegex(JSON.stringify(podOfPeers({ 'discovery-address': 'seata:7091' })), /SEATA_DISCOVERY_ADDRESS/)
})
