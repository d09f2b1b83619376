// A mock of Nacos, alone or as a cluster. It answers as the versions 2.5.1 and 3.0.3 were seen to answer; the versions 3.2 follow Nacos's issue tracker.
import { mock } from 'node:test'
import { FIRST_READ_TIMEOUT_MS } from '../../../../plugin/config/seata/nacos.ts'
import { systemRuntime } from '../../../../tc-core/base/runtime.ts'
import { parseVersion } from '../../../../tc-core/wire/messages/version.ts'
import type { TestContext } from '../../../support/context.ts'
import { PATIENCE_MS } from '../../../support/eventually.ts'
import { HttpRegistry, type Received, type Reply } from './http-registry.ts'

export interface NacosOptions {
  readonly version?: '2.5.1' | '3.0.3' | '3.2.1' | '3.2.2'
  readonly members?: number
  /** Of the user `nacos`. Without one, Nacos needs no login and has no user, as it is shipped. */
  readonly password?: string
  /** Whether the API v1 of a version 3 is switched off. */
  readonly withoutV1?: boolean
  readonly path?: string
}

export interface Instance {
  readonly service: string
  readonly ip: string
  readonly port: number
  readonly clusterName: string
  healthy: boolean
  enabled: boolean
}

/** A server's start sends many requests to Nacos within one time limit, which a busy machine could exceed. */
function extendFirstRead(t: TestContext): void {
  const { timer } = systemRuntime
  const extended = mock.method(systemRuntime, 'timer', (ms: number, then: () => void) =>
    timer(ms === FIRST_READ_TIMEOUT_MS ? PATIENCE_MS : ms, then)
  )
  t.teardown(() => extended.mock.restore())
}

export class FakeNacos {
  readonly servers: HttpRegistry[] = []
  /** What each member knows. The last one is responsible for every address, and tells the others. */
  readonly instances: Map<string, Instance>[] = []
  /** Texts by `namespace/group/dataId`. */
  readonly configs = new Map<string, string>()
  token = 1
  password: string | undefined
  mayRead = true
  readonly #options: Required<Pick<NacosOptions, 'version' | 'path'>> & NacosOptions

  private constructor(options: NacosOptions) {
    this.#options = { version: '2.5.1', path: '/nacos', ...options }
    this.password = options.password
  }

  static async start(t: TestContext, options: NacosOptions = {}): Promise<FakeNacos> {
    extendFirstRead(t)
    const nacos = new FakeNacos(options)
    for (let member = 0; member < (options.members ?? 1); member++) {
      nacos.instances.push(new Map())
      nacos.servers.push(await HttpRegistry.start(t, (request) => nacos.#answer(member, request)))
    }
    return nacos
  }

  get hosts(): string {
    return this.servers.map(({ port }) => `127.0.0.1:${port}`).join(',')
  }

  /** For each member, the clusters in which it lists an instance. */
  get clusters(): string[] {
    return this.instances.map((known) => [...known.values()].map(({ clusterName }) => clusterName).join())
  }

  #answer(member: number, request: Received): Reply {
    const { version, path: root, withoutV1 } = this.#options
    const [, api, rest = ''] = new RegExp(`^${root}/(v[13])/(?:client/)?(.*)$`).exec(request.path) ?? []
    if (!api || (api === 'v3' && parseVersion(version) < parseVersion('3'))) return 404
    if (rest.endsWith('/login')) return this.#login(request)
    if (api === 'v1' && parseVersion(version) >= parseVersion('3.2')) return rest.startsWith('ns/') ? 501 : 404
    if (api === 'v1' && withoutV1) return 410
    if (rest === 'admin/core/state')
      return { json: { code: 0, data: { version, startup_mode: this.servers.length > 1 ? 'cluster' : 'standalone' } } }
    if (this.password !== undefined && request.headers.authorization !== `Bearer token${this.token}`)
      return { status: 403, text: 'user not found!' }
    if (request.method === 'GET' && !this.mayRead) return { status: 403, text: 'authorization failed!' }
    if (rest.startsWith('cs/config')) return this.#config(request, api === 'v3')
    const isForwarded = request.method !== 'GET' && (api === 'v1' || parseVersion(version) >= parseVersion('3.2.2'))
    return this.#naming(isForwarded ? this.servers.length - 1 : member, request, api === 'v3')
  }

  #login({ body }: Received): Reply {
    if (this.password === undefined) return { status: 500, text: 'caused: User nacos not found;' }
    const isKnown = new URLSearchParams(body).get('password') === this.password
    return isKnown ? { json: { accessToken: `token${this.token}` } } : { status: 403, text: 'unknown user!' }
  }

  #config({ query }: Received, isV3: boolean): Reply {
    const [namespace = '', group] = isV3 ? [query.namespaceId, query.groupName] : [query.tenant, query.group]
    const content = this.configs.get(`${namespace}/${group}/${query.dataId}`)
    if (isV3) return { json: content === undefined ? { code: 20004 } : { code: 0, data: { content } } }
    return content === undefined ? { status: 404, text: 'config data not exist\n' } : { text: content }
  }

  #naming(member: number, { method, path, query }: Received, isV3: boolean): Reply {
    const { namespaceId = '', groupName, serviceName = '', ip = '', port, clusterName = '', clusters } = query
    const service = `${namespaceId}/${isV3 ? `${groupName}@@` : ''}${serviceName}`
    const known = this.instances[member]!
    if (path.endsWith('/list')) {
      const all = [...known.values()].filter((one) => one.service === service && one.enabled)
      const hosts = all.filter((one) => one.clusterName === (clusters ?? clusterName))
      return { json: isV3 ? { code: 0, data: hosts } : { hosts } }
    }
    // There is one instance for each address and service, whatever cluster a request names.
    const key = `${service} ${ip}:${port}`
    if (path.endsWith('/beat')) return { json: { code: known.has(key) ? 10200 : 20404 } }
    if (query.heartBeat) return { json: { code: known.has(key) ? 0 : 21003 } }
    if (clusterName.includes('_')) return { status: 400, text: "Param 'cluster' is illegal" }
    const instance = { service, ip, port: Number(port), clusterName, healthy: true, enabled: true }
    for (const informed of member === this.servers.length - 1 ? this.instances : [known]) {
      if (method === 'DELETE') informed.delete(key)
      else informed.set(key, instance)
    }
    return isV3 ? { json: { code: 0, data: 'ok' } } : { text: 'ok' }
  }
}
