// Consul: a service of the agent. The agent checks the gateway's port, so that clients do not see one that has crashed.

import { formatAddress } from '../../../tc-core/base/address.ts'
import { accepted, HttpServers, jsonOf } from './http.ts'
import { type Entry, type Registry, type RegistryUrl, seataAddress } from './registry.ts'

const PERIOD_MS = 10_000

interface Check {
  readonly ServiceID: string
  readonly Name: string
  readonly Status: string
  readonly Output: string
}

export function openConsul(url: RegistryUrl, { transaction: { host, port } }: Entry): Registry {
  const { cluster } = url.options
  const servers = serversOf(url)
  const id = `${cluster}-${seataAddress({ host, port })}`
  const service = {
    ID: id,
    Name: cluster,
    Tags: ['services'],
    Address: host,
    Port: port,
    Check: {
      TCP: formatAddress({ host, port }),
      Interval: '10s',
      Timeout: '1s',
      DeregisterCriticalServiceAfter: '20s',
      // Otherwise clients would not see the gateway before the first check.
      Status: 'passing'
    }
  }
  return {
    period: PERIOD_MS,
    async keep() {
      const path = `/v1/agent/service/${encodeURIComponent(id)}`
      const found = await servers.send({ method: 'GET', path })
      // The service is registered only if it is missing, because each registration restarts the check.
      if (found.status === 404)
        accepted(await servers.send({ method: 'PUT', path: '/v1/agent/service/register', json: service }))
      else jsonOf(accepted(found))
      const query = { filter: `ServiceID == ${JSON.stringify(id)}` }
      const checks = await servers.send({ method: 'GET', path: '/v1/agent/checks', query })
      // The list includes the check that an operator adds for maintenance.
      const failed = (Object.values(checks.status === 200 ? jsonOf(checks) : {}) as (Check | null)[]).find(
        (check) => check?.ServiceID === id && check.Status !== 'passing'
      )
      if (failed) throw new Error(`Consul does not give the address to clients: ${failed.Output || failed.Name}`)
    },
    async remove() {
      accepted(await servers.send({ method: 'PUT', path: `/v1/agent/service/deregister/${encodeURIComponent(id)}` }))
    }
  }
}

export async function listedInConsul(url: RegistryUrl): Promise<string[]> {
  const path = `/v1/health/service/${encodeURIComponent(url.options.cluster!)}`
  const answer = await serversOf(url).send({ method: 'GET', path, query: { passing: true, tag: 'services' } })
  const found = Object.values(jsonOf(accepted(answer))) as { Service: { Address: string; Port: number } }[]
  return found.map(({ Service }) => `${Service.Address}:${Service.Port}`)
}

function serversOf(url: RegistryUrl): HttpServers {
  const { token } = url.options
  return new HttpServers(url, async () => ({ ...(token && { 'x-consul-token': token }) }))
}
