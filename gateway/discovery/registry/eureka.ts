// Eureka: the cluster is the application, the gateway an instance of it. Clients ask for the list every five seconds.
import { accepted, HttpServers, jsonOf } from './http.ts'
import type { Entry, Registry, RegistryUrl } from './registry.ts'

const PERIOD_S = 10
/**
 * Eureka removes an instance that was silent for this long, at its next check, and in fact waits twice as long. Its
 * standard is 90 s.
 */
const LEASE_S = 30

interface Instance {
  readonly ipAddr: string
  readonly port: { readonly $: number }
  readonly status: string
}

export function openEureka(url: RegistryUrl, { transaction }: Entry): Registry {
  const { options } = url
  const servers = serversOf(url)
  const { host, port } = transaction
  const app = options.cluster!.toUpperCase()
  const instanceId = `${host}:${options.cluster}:${port}`
  const application = `/apps/${encodeURIComponent(app)}`
  const path = `${application}/${encodeURIComponent(instanceId)}`
  const instance = {
    instanceId,
    app,
    hostName: host,
    ipAddr: host,
    vipAddress: options.cluster,
    status: 'UP',
    port: { $: port, '@enabled': 'true' },
    dataCenterInfo: { '@class': 'com.netflix.appinfo.InstanceInfo$DefaultDataCenterInfo', name: 'MyOwn' },
    leaseInfo: { renewalIntervalInSecs: PERIOD_S, durationInSecs: LEASE_S },
    metadata: { weight: '1' }
  }
  let isWritten = false
  return {
    period: PERIOD_S * 1_000,
    async keep() {
      // A heartbeat would also keep alive what an earlier process at this address has left. Seata's server leaves an
      // instance that is DOWN.
      const beat = isWritten ? await servers.send({ method: 'PUT', path }) : null
      if (beat && beat.status !== 404) accepted(beat)
      else accepted(await servers.send({ method: 'POST', path: application, json: { instance } }))
      isWritten = true
      const listed = await servers.send({ method: 'GET', path })
      if (listed.status !== 200) return
      const { status } = (jsonOf(listed).instance ?? instance) as { status: string }
      if (status !== 'UP') throw new Error(`Eureka does not give the address to clients: its status is ${status}`)
    },
    async remove() {
      accepted(await servers.send({ method: 'DELETE', path }))
    }
  }
}

export async function listedInEureka(url: RegistryUrl): Promise<string[]> {
  const path = `/apps/${encodeURIComponent(url.options.cluster!.toUpperCase())}`
  const answer = await serversOf(url).send({ method: 'GET', path })
  if (answer.status === 404) return []
  const { instance } = jsonOf(accepted(answer)).application as { instance: Instance | Instance[] }
  return [instance].flat().flatMap(({ ipAddr, port, status }) => (status === 'UP' ? `${ipAddr}:${port.$}` : []))
}

function serversOf(url: RegistryUrl): HttpServers {
  const { username, password } = url
  const login = username && `Basic ${Buffer.from(`${username}:${password}`).toString('base64')}`
  return new HttpServers(url, async () => ({ accept: 'application/json', ...(login && { authorization: login }) }))
}
