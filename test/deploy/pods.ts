// Starts the pods of rendered objects as processes, as a kubelet would: with their arguments, variables, files and probes.
// Each pod has a loopback address of its own, which stands in for its name in DNS. Beside other pods, it also stands in
// for 0.0.0.0.
import { execFile } from 'node:child_process'
import { mkdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs'
import http from 'node:http'
import https from 'node:https'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { createCertificate } from '../plugin/security/tls/certificates.ts'
import type { TestContext } from '../support/context.ts'
import { temporaryDirectory } from '../support/directory.ts'
import { eventually, PATIENCE_MS } from '../support/eventually.ts'
import { ServerProcess } from '../support/processes.ts'

/** The addresses that pods get, in this order. */
export const POD_ADDRESSES = Array.from({ length: 5 }, (_, i) => `127.0.1.${i + 1}`)

/** A Secret of the user, with a certificate for the etcd of these pods. */
function etcdSecret(): object {
  const authority = createCertificate({ name: 'authority' })
  const { cert, key } = createCertificate({ by: authority, names: ['etcd', '127.0.0.1', ...POD_ADDRESSES] })
  const stringData = { 'tls.crt': cert, 'tls.key': key, 'ca.crt': authority.cert }
  return { kind: 'Secret', metadata: { name: 'etcd' }, stringData }
}
const ETCD_SECRET = etcdSecret()

export class Pod {
  readonly name: string
  readonly ip: string
  readonly spec: any
  readonly root: string
  process!: ServerProcess

  constructor(name: string, ip: string, spec: any, root: string) {
    this.name = name
    this.ip = ip
    this.spec = spec
    this.root = root
  }

  port(name: string): number {
    return this.spec.containers[0].ports.find((port: any) => port.name === name).containerPort
  }

  /** Like a kubelet, it has no login and no certificate, and checks none. */
  passes(probe: 'startupProbe' | 'livenessProbe' | 'readinessProbe'): Promise<boolean> {
    const { path, port, scheme } = this.spec.containers[0][probe].httpGet
    const options = { host: this.ip, port: this.port(port), path, rejectUnauthorized: false, agent: false }
    return new Promise((resolve) => {
      const request = (scheme === 'HTTPS' ? https : http).get(options, (response) => {
        resolve(response.resume().statusCode === 200)
      })
      request.on('error', () => resolve(false))
    })
  }

  async ready(): Promise<void> {
    const isReady = () => (this.process.child.exitCode === null ? this.passes('readinessProbe') : fail('it has ended'))
    await eventually(isReady, 'readiness', 3 * PATIENCE_MS).catch((error: Error) =>
      fail(`${this.name}: ${error.message}\n${this.process.stderr}`)
    )
  }
}

const CLI = join(import.meta.dirname, '../../plugin/cli.ts')

export class Pods {
  readonly all: Pod[] = []
  readonly #t: TestContext
  readonly #objects: readonly any[]
  /** What replaces each name of a pod in the variables. */
  readonly dns = new Map<string, string>()

  /** Has the files of all pods. Another instance with the same folder finds the same volumes. */
  readonly folder: string

  constructor(t: TestContext, objects: readonly any[], folder = temporaryDirectory(t)) {
    this.#t = t
    this.#objects = [...objects, ETCD_SECRET]
    this.folder = folder
    // etcd outlives a node that is killed.
    t.teardown(() => this.all.forEach(killEtcd))
    for (const { metadata, spec } of objects.filter(({ spec }) => spec?.template)) {
      const isHeadless = spec.serviceName && this.#find('Service', spec.serviceName).spec.clusterIP === 'None'
      for (let i = 0; i < spec.replicas; i++) {
        const name = `${metadata.name}-${i}`
        const ip = POD_ADDRESSES[this.all.length]!
        this.all.push(new Pod(name, ip, spec.template.spec, join(folder, name)))
        if (isHeadless) this.dns.set(`${name}.${spec.serviceName}.shop.svc.cluster.local`, ip)
      }
    }
  }

  named(name: string): Pod {
    return this.all.find((pod) => pod.name === name)!
  }

  async startAll(): Promise<void> {
    for (const pod of this.all) this.start(pod)
    for (const pod of this.all) await pod.ready()
  }

  /** @param checkout the folder of the version to run */
  start(pod: Pod, checkout?: string): void {
    pod.process = new ServerProcess(this.#t, pod.spec.containers[0].args, this.#prepare(pod), pod.root, checkout)
  }

  /** Runs the Job, or one of the CronJob. Resolves with its output. */
  async runJob(): Promise<string> {
    const { spec } = this.#objects.find(({ kind }) => kind.endsWith('Job'))
    const pod = new Pod('job', '127.0.0.1', (spec.jobTemplate?.spec ?? spec).template.spec, temporaryDirectory(this.#t))
    const [{ command, workingDir, volumeMounts }] = pod.spec.containers
    for (const { name, persistentVolumeClaim: claim } of pod.spec.volumes) {
      if (!claim) continue
      const volume = join(this.folder, claim.claimName.replace(/^data-(.*)/, '$1/data'))
      mkdirSync(volume, { recursive: true })
      symlinkSync(volume, join(pod.root, volumeMounts.find((mount: any) => mount.name === name).mountPath))
    }
    writeFileSync(join(pod.root, 'fastify-seata'), `#!/bin/sh\nexec "${process.execPath}" "${CLI}" "$@"`, {
      mode: 0o755
    })
    const env = { ...this.#prepare(pod), PATH: `${pod.root}:${process.env.PATH}` }
    return (await promisify(execFile)(command[0], command.slice(1), { env, cwd: join(pod.root, workingDir) })).stdout
  }

  /** Runs `fastify-seata` with the variables of a pod, as `kubectl exec` does. Resolves with its output. */
  async exec(pod: Pod, ...args: string[]): Promise<string> {
    return (await promisify(execFile)(process.execPath, [CLI, ...args], { env: this.#prepare(pod) })).stdout
  }

  /** Writes its files, and returns its variables. */
  #prepare(pod: Pod): NodeJS.ProcessEnv {
    const [{ env, volumeMounts }] = pod.spec.containers
    for (const { name, mountPath } of volumeMounts) {
      mkdirSync(join(pod.root, mountPath), { recursive: true })
      const volume = pod.spec.volumes.find((one: any) => one.name === name)
      for (const [file, text] of this.#filesOf(volume)) writeFileSync(join(pod.root, mountPath, file), text)
    }
    const mounted = new RegExp(
      `(?<=^|[:,])(?=(${volumeMounts.map((mount: any) => mount.mountPath).join('|')})(/|$))`,
      'g'
    )
    const variables = env.map(({ name, value, valueFrom }: any) => [
      name,
      (value ?? this.#valueOf(pod, valueFrom))
        ?.replace(mounted, pod.root)
        .replace('0.0.0.0', this.all.length > 1 ? pod.ip : '$&')
        .replace(/[\w.-]+\.svc\.cluster\.local/g, (host: string) =>
          // These names are compared with headers, and never looked up.
          name === 'SEATA_ALLOWED_HOSTS' ? host : (this.dns.get(host) ?? fail(`DNS has no ${host}`))
        )
    ])
    return Object.fromEntries(variables)
  }

  #valueOf(pod: Pod, { fieldRef, secretKeyRef, configMapKeyRef: ref }: any): string | undefined {
    if (ref) return this.#find('ConfigMap', ref.name).data[ref.key] ?? fail(`${ref.name} has no ${ref.key}`)
    if (fieldRef?.fieldPath === 'metadata.name') return pod.name
    const { name, key, optional } = secretKeyRef
    return this.#secret(name).get(key) ?? (optional ? undefined : fail(`the Secret ${name} has no ${key}`))
  }

  #filesOf({ configMap, secret }: any = {}): Iterable<[string, string]> {
    if (configMap) return Object.entries(this.#find('ConfigMap', configMap.name).data)
    if (!secret) return []
    const data = this.#secret(secret.secretName)
    return secret.items?.map(({ key, path }: any) => [path, data.get(key)]) ?? data
  }

  #secret(name: string): Map<string, string> {
    const { data, stringData } = this.#find('Secret', name)
    const decoded = Object.entries<string>(data ?? {}).map(([key, text]) => [key, atob(text)] as const)
    return new Map([...decoded, ...Object.entries<string>(stringData ?? {})])
  }

  #find(kind: string, name: string): any {
    return this.#objects.find((one) => one.kind === kind && one.metadata.name === name) ?? fail(`no ${kind} ${name}`)
  }
}

function fail(message: string): never {
  throw new Error(message)
}

function killEtcd({ root, process: node }: Pod): void {
  node?.child.kill('SIGKILL')
  try {
    process.kill(JSON.parse(readFileSync(join(root, 'data/etcd/node.json'), 'utf8')).etcd.pid, 'SIGKILL')
  } catch {
    // The pod has no etcd, or it has ended.
  }
}
