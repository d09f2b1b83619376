// The Helm chart at a real API server of Kubernetes, with its controllers. There are no machines, so pods are created and never run.
import { execFile, execFileSync, spawn, spawnSync } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import type { ExecutionContext } from 'ava'
import { Agent, fetch } from 'undici'
import { EtcdServers } from '../kv/etcd.ts'
import { RULES } from '../plugin/security/access-files.ts'
import { createCertificate } from '../plugin/security/tls/certificates.ts'
import { temporaryDirectory } from '../support/directory.ts'
import { eventually, PATIENCE_MS } from '../support/eventually.ts'
import { longTest } from '../support/long-test.ts'
import { freePort } from '../support/ports.ts'
import { skipUnless, withPrograms } from '../support/skip.ts'
import { RELEASES as COMMITS, checkout, LAST } from '../upgrade/released.ts'
import { CHART, helm, render } from './chart.ts'

const TOKEN = 'test-token'
const chartOf = (commit: string) => join(checkout(commit), 'examples/helm')

async function startKubernetes(t: ExecutionContext, ...moreControllers: string[]) {
  const etcd = await EtcdServers.start(1)
  t.teardown(() => etcd.stop())
  const folder = temporaryDirectory(t)
  const file = (name: string, text: string) => {
    writeFileSync(join(folder, name), text)
    return join(folder, name)
  }
  const run = (program: string, flags: object) => {
    const args = Object.entries(flags).map(([flag, value]) => `--${flag}=${value}`)
    const child = spawn(program, args, { stdio: 'ignore' })
    t.teardown(() => child.kill('SIGKILL'))
  }
  const { cert, key } = createCertificate()
  const [certFile, keyFile] = [file('cert.pem', cert), file('key.pem', key)]
  const port = await freePort()
  const server = `https://127.0.0.1:${port}`
  run('kube-apiserver', {
    'etcd-servers': `http://${etcd.hosts}`,
    'bind-address': '127.0.0.1',
    'advertise-address': '127.0.0.1',
    'endpoint-reconciler-type': 'none',
    'secure-port': port,
    'tls-cert-file': certFile,
    'tls-private-key-file': keyFile,
    'token-auth-file': file('tokens.csv', `${TOKEN},admin,1,system:masters`),
    'service-account-issuer': server,
    'service-account-key-file': certFile,
    'service-account-signing-key-file': keyFile,
    'service-cluster-ip-range': '10.96.0.0/16'
  })
  // No connection is kept: while helm runs, this process would not notice its end.
  const dispatcher = new Agent({ pipelining: 0, connect: { ca: cert } })
  t.teardown(() => dispatcher.destroy())
  const api = async (path: string, body?: object, method = 'POST'): Promise<any> => {
    const headers = { authorization: `Bearer ${TOKEN}`, 'content-type': 'application/json' }
    const post = body && { method, body: JSON.stringify(body) }
    const response = await fetch(server + path, { dispatcher, headers, ...post })
    if (!response.ok || response.headers.has('warning'))
      throw new Error(`${response.headers.get('warning') ?? ''} ${await response.text()}`)
    return response.json()
  }
  const isUp = () => api('/api/v1/namespaces/default').catch(() => false)
  await eventually(isUp, 'the start of the API server', 3 * PATIENCE_MS)
  const config = {
    'current-context': 'test',
    contexts: [{ name: 'test', context: { cluster: 'test', user: 'test' } }],
    clusters: [{ name: 'test', cluster: { server, 'certificate-authority': certFile } }],
    users: [{ name: 'test', user: { token: TOKEN } }]
  }
  const kubeconfig = file('kubeconfig', JSON.stringify(config))
  const controllers = ['deployment,replicaset,statefulset,serviceaccount,disruption,job', ...moreControllers].join()
  run('kube-controller-manager', { kubeconfig, controllers, 'leader-elect': false, 'secure-port': 0 })
  return { api, kubeconfig }
}

const backup = { existingClaim: 'backups', schedule: '0 3 * * *' }
const RELEASES: Record<string, [values: object, pods: number, volumes: number]> = {
  single: [{ access: { file: RULES }, podUser: null, backup }, 1, 1],
  managed: [{ mode: 'cluster', ipv6: true, backup, tls: { existingSecret: 'tls', mode: 'verified' } }, 5, 3],
  generated: [{ mode: 'cluster', backup }, 5, 3],
  external: [{ mode: 'cluster', store: { url: 'etcd://a:2379', moreUrls: ['etcd://b:2379'] } }, 5, 0],
  peers: [{ mode: 'peers', backup, store: { url: 'mysql://seata@db/seata' } }, 2, 0],
  restoring: [{ mode: 'cluster', backup, restore: 'file' }, 1, 1],
  java: [{ mode: 'java', upstream: { existingSecret: 'java' }, gateways: { antiAffinity: 'required' } }, 2, 0]
}

const TITLE = 'each mode is installed and upgraded under the restricted policy for pods, and keeps its key'
const declare = withPrograms(['helm', 'kube-apiserver', 'kube-controller-manager'], longTest)

declare(TITLE, async (t: ExecutionContext) => {
  const { api, kubeconfig } = await startKubernetes(t)
  const labels = { 'pod-security.kubernetes.io/enforce': 'restricted', 'pod-security.kubernetes.io/warn': 'restricted' }
  for (const [name, [values, pods, volumes]] of Object.entries(RELEASES)) {
    await api('/api/v1/namespaces', { metadata: { name, labels } })
    // Unlike an installation, this fails on unknown fields and on warnings.
    for (const object of render(values)) {
      const group = object.apiVersion === 'v1' ? '/api/v1' : `/apis/${object.apiVersion}`
      await api(
        `${group}/namespaces/${name}/${object.kind.toLowerCase().replace(/y$/, 'ie')}s?dryRun=All&fieldValidation=Strict`,
        object
      )
    }
    const install = (more: object) =>
      helm(['upgrade', '--install', 'seata', CHART, '-n', name, '--kubeconfig', kubeconfig], { ...values, ...more })
    const get = (path: string) => api(`/api/v1/namespaces/${name}/${path}`)
    install({})
    await eventually(async () => (await get('pods')).items.length === pods, `the pods of ${name}`)
    t.is((await get('persistentvolumeclaims')).items.length, volumes, name)
    const { data } = await get('secrets/seata')
    const certificate = async () => (await get('secrets/seata-etcd').catch(() => null))?.data
    const made = await certificate()
    t.is(made !== undefined, ['generated', 'restoring'].includes(name), name)
    t.is(atob(data['cluster-key']).length, 48)
    install({ options: { historyDays: 7 } })
    t.deepEqual((await get('secrets/seata')).data, data)
    t.deepEqual(await certificate(), made)
    t.regex((await get('configmaps/seata')).data['seata.yml'], /historyDays: 7/)
  }
})

declare('the data moves only by a restore, whose steps cannot be skipped', async (t: ExecutionContext) => {
  const { api, kubeconfig } = await startKubernetes(t)
  const core = '/api/v1/namespaces/default'
  const set = (values: string) =>
    helm(['upgrade', '--install', 'seata', CHART, '--kubeconfig', kubeconfig, '--reuse-values', '--set', values])
  const refuses = (values: string, message: RegExp) => t.throws(() => set(values), { message })
  const claims = async () => (await api(`${core}/persistentvolumeclaims`)).items.length
  set('mode=single')
  await eventually(async () => (await claims()) === 1, 'the claim')
  for (const values of ['mode=cluster', 'store.url=etcd://a', 'mode=java,upstream.existingSecret=java'])
    refuses(values, /the data is in single-volume.*backup and a restore/)
  const rendered = render({ mode: 'cluster' }).find(({ metadata }) => metadata.name === 'seata-data')
  await t.throwsAsync(api(`${core}/configmaps/seata-data`, rendered, 'PUT'), { message: /immutable/ })
  execFileSync('helm', ['uninstall', 'seata', '--kubeconfig', kubeconfig])
  refuses('mode=cluster', /the data is in single-volume/)

  set('backup.existingClaim=backups')
  refuses('mode=cluster,restore=file', /set stop first/)
  set('stop=clients')
  refuses('restore=file', /delete the claims data-seata-0/)
  for (const file of ['typo', 'file', 'file']) set(`mode=cluster,restore=${file}`)
  refuses('stop=,restore=', /has not succeeded/)
  // In place of a kubelet.
  await eventually(async () => {
    const [{ metadata, status }] = (await api('/apis/batch/v1/namespaces/default/jobs')).items
    for (const pod of (await api(`${core}/pods?labelSelector=job-name=${metadata.name}`)).items) {
      const { name } = pod.metadata
      if (pod.status.phase === 'Pending')
        await api(`${core}/pods/${name}/status`, { ...pod, status: { ...pod.status, phase: 'Succeeded' } }, 'PUT')
    }
    return status.succeeded === 1
  }, 'the end of the restore')
  refuses('mode=single,stop=,restore=', /the data is in cluster-volume/)
  const restored = async () => (await api(`${core}/persistentvolumeclaims/data-seata-node-0`)).metadata
  const before = await restored()
  set('stop=,restore=')
  await eventually(async () => (await claims()) === 4, 'the claims of the nodes')
  t.like(await restored(), { uid: before.uid, deletionTimestamp: undefined })
  refuses('mode=single', /the data is in cluster-volume/)
  set('mode=single,store.url=etcd://a,discardData=true')
  set('discardData=false')
  t.notThrows(() => set('mode=cluster'), 'the store stays the same')
})

declare('releases of the last chart are upgraded and rolled back, and keep their key', async (t: ExecutionContext) => {
  const { api, kubeconfig } = await startKubernetes(t)
  for (const [name, [values]] of Object.entries(RELEASES)) {
    const key = async () => (await api(`/api/v1/namespaces/default/secrets/${name}`)).data['cluster-key']
    helm(['install', name, chartOf(LAST), '--kubeconfig', kubeconfig], values)
    const before = await key()
    for (const flag of ['--reuse-values', '--reset-values'])
      helm(['upgrade', name, CHART, '--kubeconfig', kubeconfig, flag], values)
    t.is(await key(), before, name)
    execFileSync('helm', ['rollback', name, '1', '--kubeconfig', kubeconfig])
  }
})

declare('a rollback replaces a broken pod, and a new size or name keeps the volume', async (t: ExecutionContext) => {
  const { api, kubeconfig } = await startKubernetes(t, 'garbagecollector')
  const set = (values: string) =>
    helm(['upgrade', '--install', 'seata', CHART, '--kubeconfig', kubeconfig, '--reuse-values', '--set', values])
  const pod = () => api('/api/v1/namespaces/default/pods/seata-0').catch(() => null)
  const runs = (tag: string) =>
    eventually(async () => (await pod())?.spec.containers[0].image.endsWith(tag), `a pod with the tag ${tag}`)
  for (const tag of ['good', 'broken']) {
    set(`image.tag=${tag}`)
    await runs(tag)
  }
  execFileSync('helm', ['rollback', 'seata', '--kubeconfig', kubeconfig])
  await runs('good')

  t.throws(() => set('fullnameOverride=other'), { message: /keep fullnameOverride/ })
  t.throws(() => set('persistence.size=50Gi'), { message: /from 20Gi to 50Gi.*Enlarge the volumes/ })
  const { uid } = (await pod()).metadata
  const sets = '/apis/apps/v1/namespaces/default/statefulsets'
  await api(`${sets}/seata`, { propagationPolicy: 'Orphan' }, 'DELETE')
  await eventually(async () => (await api(sets)).items.length === 0, 'the end of the StatefulSet')
  set('persistence.size=50Gi')
  await eventually(async () => (await pod())?.metadata.ownerReferences?.length === 1, 'the adoption of the pod')
  t.is((await pod()).metadata.uid, uid)
})

/** A release in the namespace `default`, whose values add up. */
async function startRelease(t: ExecutionContext) {
  const { api, kubeconfig } = await startKubernetes(t)
  const set = (values: string, chart = CHART) =>
    helm(['upgrade', '--install', 'seata', chart, '--kubeconfig', kubeconfig, '--reuse-values', '--set', values])
  const nodes = async () => (await api('/apis/apps/v1/namespaces/default/statefulsets/seata-node')).spec
  const refuses = (values: string, message: RegExp) => t.throws(() => set(values), { message })
  const uninstall = () => execFileSync('helm', ['uninstall', 'seata', '--kubeconfig', kubeconfig])
  const claims = async () => (await api('/api/v1/namespaces/default/persistentvolumeclaims')).items.length
  return { api, set, nodes, refuses, uninstall, claims }
}

declare('an etcd without TLS and a short key stop an upgrade before any pod changes', async (t: ExecutionContext) => {
  const { api, set, nodes, refuses, uninstall, claims } = await startRelease(t)
  // Only this chart has allowed both. No process of that release runs here.
  set('mode=cluster,clusterKey.value=short', chartOf(COMMITS['1.0.0']))
  const before = await nodes()
  for (const values of ['open={etcd}', 'open={etcd},clusterKey.value=']) refuses(values, /fewer than 32 characters/)
  const key = `clusterKey.value=${'k'.repeat(32)}`
  for (const values of ['stop=', 'etcd.existingSecret=etcd', 'tls.existingSecret=tls,open={etcd}'])
    refuses(`${key},${values}`, /cannot get it later: add etcd to the value open/)
  t.deepEqual(await nodes(), before)
  set(`${key},open={etcd}`)
  t.regex(JSON.stringify(await nodes()), /^(?!.*ETCD_TLS).*"SEATA_OPEN","value":"etcd"/)
  refuses('open={metrics}', /cannot get it later/)
  await eventually(async () => (await claims()) === 3, 'the claims')
  uninstall()
  // There is no garbage collector here.
  await api('/api/v1/namespaces/default/pods', {}, 'DELETE')
  refuses('mode=cluster', /if it has run without TLS, add etcd to the value open/)
})

declare('etcd keeps its generated certificate, also through an uninstall', async (t: ExecutionContext) => {
  const { api, set, nodes, refuses, uninstall, claims } = await startRelease(t)
  const certificate = async () => (await api('/api/v1/namespaces/default/secrets/seata-etcd')).data
  set('mode=cluster')
  const made = await certificate()
  t.notRegex(JSON.stringify(await nodes()), /SEATA_TLS|HTTPS/)
  set('open={etcd},tls.existingSecret=tls')
  t.regex(JSON.stringify(await nodes()), /SEATA_ETCD_TLS/)
  await eventually(async () => (await claims()) === 3, 'the claims')
  uninstall()
  refuses('mode=cluster,nodes.replicas=1', /would stop seata-node-1, seata-node-2/)
  set('mode=cluster')
  t.deepEqual(await certificate(), made)
})

declare('nodes are removed only after a drain, and found no second store by accident', async (t: ExecutionContext) => {
  const { set, nodes, refuses } = await startRelease(t)
  set('mode=cluster')
  refuses('nodes.replicas=1,nodes.left={seata-node-2}', /would stop seata-node-1, and .*drain/)
  set('stop=all')
  refuses('stop=,nodes.replicas=2', /would stop seata-node-2/)
  set('stop=,nodes.replicas=2,nodes.left={seata-node-2}')
  refuses('nodes.replicas=5', /take it off that list/)
  set('nodes.replicas=5,nodes.left={}')
  refuses('nodes.replicas=6', /found a second store/)
  set('nodes.replicas=6,nodes.severalStores=true')
  t.is((await nodes()).replicas, 6)
})

declare('an upgrade stops no node while another one is down', async (t: ExecutionContext) => {
  const { api, set, refuses } = await startRelease(t)
  const path = (i: number) => `/api/v1/namespaces/default/pods/seata-node-${i}`
  // In place of a kubelet.
  const report = async (...ready: boolean[]) => {
    for (const [i, isReady] of ready.entries()) {
      await eventually(() => api(path(i)).catch(() => false), 'the pod')
      const status = { phase: 'Running', conditions: [{ type: 'Ready', status: isReady ? 'True' : 'False' }] }
      await api(`${path(i)}/status`, { ...(await api(path(i))), status }, 'PUT')
    }
  }
  set('mode=cluster')
  await report(false, true, true)
  refuses('image.tag=next', /would stop seata-node-1 while seata-node-0 is not ready/)
  t.notThrows(() => set('gateways.replicas=3'), 'it replaces no node')
  set('image.tag=next,nodes.updateStrategy=OnDelete')
  refuses('nodes.updateStrategy=RollingUpdate', /while seata-node-0 is not ready/)
  await report(true, true, false)
  t.notThrows(() => set('nodes.updateStrategy=RollingUpdate'), 'the node that is down is replaced first')
})

const OWN_NETWORK = ['-rnm', 'sh', '-c', 'ip link set lo up && exec "$@"', 'sh']
const withNamespaces = skipUnless(
  spawnSync('unshare', [...OWN_NETWORK, 'true']).status === 0,
  'needs namespaces',
  declare
)

withNamespaces('a new cluster runs with its generated secrets, which no client needs', async (t: ExecutionContext) => {
  const { api, kubeconfig } = await startKubernetes(t)
  await api('/api/v1/namespaces', { metadata: { name: 'shop' } })
  const release = ['-n', 'shop', '--kubeconfig', kubeconfig]
  helm(['install', 'seata', CHART, ...release], { mode: 'cluster', gateways: { replicas: 1 } })
  const manifest = join(temporaryDirectory(t), 'manifest.yaml')
  writeFileSync(manifest, execFileSync('helm', ['get', 'manifest', 'seata', ...release]))
  const program = [process.execPath, join(import.meta.dirname, 'named-cluster.ts'), manifest]
  const { link, ...rest } = JSON.parse((await promisify(execFile)('unshare', [...OWN_NETWORK, ...program])).stdout)
  t.deepEqual(rest, { etcd: { plain: false, anonymous: false, node: true }, api: 401 })
  t.regex(link, /^http:\S+ticket=/)
})
