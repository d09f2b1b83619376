// Nacos: an ephemeral instance over HTTP, kept alive by heartbeats. Nacos lists it as unhealthy after 15 s without one,
// and removes it after 30 s.
//
// In a cluster one member is responsible for each address, and only that member tells the others. Requests of the API
// v1 are always forwarded to it, so that API is preferred. Requests of the API v3 are not forwarded up to Nacos 3.2.1,
// so they are sent to every server.
import { type Answer, accepted, type HttpServers, jsonOf, type Request } from './http.ts'
import { lacksApi, nacosServers, placesOf } from './nacos-api.ts'
import { type Entry, NotListed, type Registry, type RegistryUrl } from './registry.ts'

const PERIOD_MS = 5_000
/** The codes of success, and those for a heartbeat of an unknown instance, in both APIs. */
const SUCCESS: readonly unknown[] = [10200, 0, undefined]
const MISSING: readonly unknown[] = [20404, 21003]
const WITHOUT_FORWARDING = /^3\.([01]\.|2\.[01](\D|$))/

type Api = Readonly<Record<'register' | 'beat' | 'remove' | 'list', Request>>

interface Instance {
  readonly ip?: string
  readonly port?: number
  readonly healthy?: boolean
  readonly enabled?: boolean
}

const hostOf = ({ ip }: Instance) => ip?.replace(/^\[|\]$/g, '')

class ApiMissing extends Error {}

export function openNacos(url: RegistryUrl, entry: Entry): Registry {
  const { v1, v3 } = apisOf(url, entry)
  const ways = placesOf(url).flatMap((place) => [
    [new Channel(nacosServers(place), v1, entry)],
    place.servers.map((server) => new Channel(nacosServers({ ...place, servers: [server] }), v3, entry))
  ])
  let channels = ways[0]!

  /** Succeeds if one channel does. Changes to the next API or path if Nacos lacks this one, as after an upgrade. */
  async function onAll(step: (channel: Channel) => Promise<void>, changesLeft = ways.length - 1): Promise<void> {
    const results = await Promise.allSettled(channels.map(step))
    const errors: Error[] = results.flatMap((result) => (result.status === 'rejected' ? [result.reason] : []))
    if (errors.length < channels.length) return
    if (changesLeft === 0 || !errors.some((error) => error instanceof ApiMissing))
      throw errors.find((error) => error instanceof NotListed) ?? new Error(errors.map((e) => e.message).join('; '))
    const before = channels
    channels = ways[(ways.indexOf(channels) + 1) % ways.length]!
    await onAll(step, changesLeft - 1).catch((error: Error) => {
      // Behind a proxy, a wrong path may fail in any way, so go back to the previous one.
      if (!(error instanceof NotListed)) channels = before
      throw error
    })
  }

  return {
    period: PERIOD_MS,
    async keep() {
      await onAll((channel) => channel.keep())
      if (channels.length === 1 && channels[0]!.api === v3) await channels[0]!.requireForwarding()
    },
    remove: () => onAll((channel) => channel.remove())
  }
}

/** The servers that Nacos gives to clients now. Rejects if it does not tell. */
export async function listedInNacos(url: RegistryUrl): Promise<string[]> {
  const nobody = { host: '', port: 0 }
  const { v1, v3 } = apisOf(url, { transaction: nobody, control: nobody })
  let answer: Answer | undefined
  for (const servers of placesOf(url).map((place) => nacosServers(place)))
    for (const { list } of [v1, v3]) if (!answer || lacksApi(answer)) answer = await servers.send(list)
  const instances = instancesIn(accepted(answer!))
  if (!instances) throw new Error('the answer has no list of instances')
  return instances.filter((one) => one.healthy && one.enabled !== false).map((one) => `${hostOf(one)}:${one.port}`)
}

function apisOf({ options }: RegistryUrl, { transaction }: Entry): Readonly<Record<'v1' | 'v3', Api>> {
  const { namespace, group, application, cluster } = options as Record<string, string>
  const service = { ...(namespace && { namespaceId: namespace }), groupName: group! }
  const instance = { clusterName: cluster!, ip: transaction.host, port: transaction.port, ephemeral: true }
  const api = (path: string, serviceName: string, filter: Request['query']) => {
    const query = { ...service, serviceName, ...instance }
    return {
      register: { method: 'POST', path, query },
      remove: { method: 'DELETE', path, query },
      list: { method: 'GET', path: `${path}/list`, query: { ...service, serviceName, ...filter } }
    } as const
  }
  const v1 = api('/v1/ns/instance', `${group}@@${application}`, { clusters: cluster! })
  const v3 = api('/v3/client/ns/instance', application!, { clusterName: cluster! })
  return {
    v1: { ...v1, beat: { ...v1.register, method: 'PUT', path: `${v1.register.path}/beat` } },
    v3: { ...v3, beat: { ...v3.register, query: { ...v3.register.query, heartBeat: true } } }
  }
}

/** The gateway's instance as one API of some servers shows it. */
class Channel {
  readonly #servers: HttpServers
  readonly api: Api
  readonly #entry: Entry
  #isWritten = false
  #mayList = true

  constructor(servers: HttpServers, api: Api, entry: Entry) {
    this.#servers = servers
    this.api = api
    this.#entry = entry
  }

  async keep(): Promise<void> {
    // A heartbeat would also keep alive what an earlier process at this address has registered, in whatever cluster.
    if (this.#isWritten && (await this.#send(this.api.beat))) return this.#requireListed()
    await this.#send(this.api.register)
    this.#isWritten = true
    await this.#requireListed()
  }

  async remove(): Promise<void> {
    await this.#send(this.api.remove)
  }

  /** Rejects if this server is a member of a cluster that does not forward requests. */
  async requireForwarding(): Promise<void> {
    const answer = await this.#servers.send({ method: 'GET', path: '/v3/admin/core/state' })
    if (answer.status !== 200) return
    const { version = '', startup_mode: mode } = (jsonOf(answer).data ?? {}) as Record<string, string | undefined>
    if (mode === 'cluster' && WITHOUT_FORWARDING.test(version))
      throw new Error(`a cluster of Nacos ${version} may tell only some clients: name all of its members in the URL`)
  }

  /** Resolves with false if Nacos does not know the instance. */
  async #send(request: Request): Promise<boolean> {
    const answer = await this.#servers.send(request)
    if (lacksApi(answer)) throw new ApiMissing(`HTTP ${answer.status}: there is no Nacos at this path`)
    const { code, message } = accepted(answer).text === 'ok' ? { code: 0, message: '' } : jsonOf(answer)
    if (request === this.api.beat && MISSING.includes(code)) return false
    if (!SUCCESS.includes(code)) throw new Error(`code ${code}: ${message}`)
    return true
  }

  /** Looks for the gateway as clients do, unless the user may only write. */
  async #requireListed(): Promise<void> {
    if (!this.#mayList) return
    const answer = await this.#servers.send(this.api.list)
    if (answer.status === 403) this.#mayList = false
    const { host, port } = this.#entry.transaction
    const isOurs = (one: Instance) => hostOf(one) === host && one.port === port
    if (instancesIn(answer)?.some((one) => isOurs(one) && one.healthy && one.enabled) === false)
      throw new NotListed('Nacos does not give the address to clients: it is offline there, or in another cluster')
  }
}

function instancesIn(answer: Answer): readonly Instance[] | undefined {
  if (answer.status !== 200) return undefined
  const { hosts, data } = jsonOf(answer)
  return [hosts, data].find(Array.isArray)
}
