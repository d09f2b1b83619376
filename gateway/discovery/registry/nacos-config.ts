// Reads texts from Nacos as a configuration center.
import { accepted, jsonOf } from './http.ts'
import { lacksApi, nacosServers, placesOf } from './nacos-api.ts'
import type { RegistryUrl } from './registry.ts'

const NOT_FOUND = 20004

/**
 * The returned function resolves with the text of a data ID in the namespace and group of the URL, or with undefined if
 * there is none.
 */
export function openNacosConfig(url: RegistryUrl, timeoutMs: number): (dataId: string) => Promise<string | undefined> {
  const { namespace, group } = url.options as { namespace: string; group: string }
  const places = placesOf(url).map((place) => nacosServers(place, timeoutMs))
  return async (dataId) => {
    for (const servers of places) {
      const v1 = await servers.send({
        method: 'GET',
        path: '/v1/cs/configs',
        query: { dataId, group, tenant: namespace }
      })
      if (!lacksApi(v1)) {
        if (/^\s*<(!doctype|html)/i.test(accepted(v1).text))
          throw new Error('this is another server: it answers with a page')
        return v1.text
      }
      if (v1.text.includes('config data not exist')) return undefined
      const query = { dataId, groupName: group, namespaceId: namespace }
      const v3 = await servers.send({ method: 'GET', path: '/v3/client/cs/config', query })
      if (lacksApi(v3)) continue
      const { code, message, data } = jsonOf(accepted(v3))
      if (code === NOT_FOUND) return undefined
      if (code !== 0) throw new Error(`code ${code}: ${message}`)
      return (data as { content?: string } | null)?.content
    }
    return undefined
  }
}
