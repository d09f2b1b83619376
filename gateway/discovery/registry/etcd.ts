// etcd: a key with a lease of ten seconds, over the JSON form of etcd's API, which every member offers beside gRPC.
import { accepted, HttpServers, jsonOf } from './http.ts'
import { type Entry, type Registry, type RegistryUrl, seataAddress } from './registry.ts'

const LEASE_S = 10
const PERIOD_MS = 3_000

const prefixOf = ({ options }: RegistryUrl) => `registry-seata-${options.cluster}`
const base64 = (text: string) => Buffer.from(text).toString('base64')

export function openEtcd(url: RegistryUrl, { transaction }: Entry): Registry {
  const call = callerOf(url)
  const ownAddress = seataAddress(transaction)
  const [key, value] = [`${prefixOf(url)}-${ownAddress}`, ownAddress].map(base64)
  let lease = '0'
  /** Whether the key was written with this lease. */
  let isWritten = false

  /** Whether the lease is still there. */
  async function renew(): Promise<boolean> {
    const { result } = (await call('lease/keepalive', { ID: lease })) as { result?: { TTL?: string } }
    return Number(result?.TTL ?? 0) > 0
  }

  return {
    period: PERIOD_MS,
    async keep() {
      if (lease === '0' || !(await renew())) {
        lease = String((await call('lease/grant', { TTL: LEASE_S })).ID)
        isWritten = false
      }
      // An existing key is not written again, because clients are notified of every write. A key with another lease is
      // replaced only at first, when it is left from an earlier process. Later it belongs to another gateway with the
      // same address.
      const isOurs = { key, target: 'LEASE', lease }
      const exists = { key, target: 'CREATE', result: 'GREATER', createRevision: '0' }
      const put = { requestPut: { key, value, lease } }
      await call('kv/txn', { compare: [isWritten ? exists : isOurs], failure: [put] })
      isWritten = true
    },
    async remove() {
      if (lease !== '0') await call('lease/revoke', { ID: lease })
    }
  }
}

/** The result includes the clusters whose names only begin with ours, as it does for clients. */
export async function listedInEtcd(url: RegistryUrl): Promise<string[]> {
  const range = { key: base64(prefixOf(url)), rangeEnd: base64(`${prefixOf(url)}\u{10ffff}`) }
  const { kvs = [] } = (await callerOf(url)('kv/range', range)) as { kvs?: { value: string }[] }
  return kvs.map(({ value }) => String(Buffer.from(value, 'base64')))
}

function callerOf(url: RegistryUrl) {
  const { username: name, password } = url
  const servers = new HttpServers(url, async (send): Promise<Record<string, string>> => {
    if (name === '') return {}
    const answer = await send({ method: 'POST', path: '/v3/auth/authenticate', json: { name, password } })
    return { authorization: String(jsonOf(accepted(answer)).token) }
  })
  return async (path: string, json: object) =>
    jsonOf(accepted(await servers.send({ method: 'POST', path: `/v3/${path}`, json })))
}
