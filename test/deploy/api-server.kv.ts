// The Helm chart at a real API server of Kubernetes, with its controllers. There are no machines, so pods are created and never run.
import { spawn } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import test, { type ExecutionContext } from 'ava'
import { Agent, fetch } from 'undici'
import { EtcdServers } from '../kv/etcd.ts'
import { RULES } from '../plugin/security/access-files.ts'
import { createCertificate } from '../plugin/security/tls/certificates.ts'
import { temporaryDirectory } from '../support/directory.ts'
import { eventually, PATIENCE_MS } from '../support/eventually.ts'
import { longTest } from '../support/long-test.ts'
import { freePort } from '../support/ports.ts'
import { CHART, helm, isInstalled, render } from './chart.ts'

const TOKEN = 'test-token'

async function startKubernetes(t: ExecutionContext) {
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
  const dispatcher = new Agent({ connect: { ca: cert } })
  t.teardown(() => dispatcher.destroy())
  const api = async (path: string, body?: object): Promise<any> => {
    const headers = { authorization: `Bearer ${TOKEN}`, 'content-type': 'application/json' }
    const post = body && { method: 'POST', body: JSON.stringify(body) }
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
  const controllers = 'deployment,replicaset,statefulset,serviceaccount,disruption'
  run('kube-controller-manager', { kubeconfig, controllers, 'leader-elect': false, 'secure-port': 0 })
  return { api, kubeconfig }
}

const RELEASES: Record<string, [values: object, pods: number, volumes: number]> = {
  single: [{ access: { file: RULES }, podUser: null }, 1, 1],
  managed: [{ mode: 'cluster', tls: { existingSecret: 'tls', mode: 'verified' } }, 5, 3],
  external: [{ mode: 'cluster', store: { url: 'etcd://a:2379', moreUrls: ['etcd://b:2379'] } }, 5, 0],
  java: [{ mode: 'java', upstream: { existingSecret: 'java' }, gateways: { antiAffinity: 'required' } }, 2, 0]
}

const TITLE = 'each mode is installed and upgraded under the restricted policy for pods, and keeps its key'
const declare = ['helm', 'kube-apiserver', 'kube-controller-manager'].every(isInstalled) ? longTest : test.skip

declare(TITLE, async (t: ExecutionContext) => {
  const { api, kubeconfig } = await startKubernetes(t)
  const labels = { 'pod-security.kubernetes.io/enforce': 'restricted', 'pod-security.kubernetes.io/warn': 'restricted' }
  for (const [name, [values, pods, volumes]] of Object.entries(RELEASES)) {
    await api('/api/v1/namespaces', { metadata: { name, labels } })
    // Unlike an installation, this fails on unknown fields and on warnings.
    for (const object of render(values)) {
      const group = object.apiVersion === 'v1' ? '/api/v1' : `/apis/${object.apiVersion}`
      await api(`${group}/namespaces/${name}/${object.kind.toLowerCase()}s?dryRun=All&fieldValidation=Strict`, object)
    }
    const install = (more: object) =>
      helm(['upgrade', '--install', 'seata', CHART, '-n', name, '--kubeconfig', kubeconfig], { ...values, ...more })
    const get = (path: string) => api(`/api/v1/namespaces/${name}/${path}`)
    install({})
    await eventually(async () => (await get('pods')).items.length === pods, `the pods of ${name}`)
    t.is((await get('persistentvolumeclaims')).items.length, volumes, name)
    const { data } = await get('secrets/seata')
    t.is(atob(data['cluster-key']).length, 48)
    install({ options: { historyDays: 7 } })
    t.deepEqual((await get('secrets/seata')).data, data)
    t.regex((await get('configmaps/seata')).data['seata.yml'], /historyDays: 7/)
  }
})
