// Connections of clients, put together by application and by resource.

/**
 * @import { ClientView } from '../../../../gateway/operations/operations.ts'
 * @import { Troubled } from './troubled.js'
 * @typedef {{ name: string, groups: string[], versions: string[], instances: string[], resources: string[],
 *   tms: number, rms: number, requests: number, transports: string[], calls: number,
 *   clients: ClientView[] }} Application
 * @typedef {{ resource: string, applications: string[], rms: number, calls: number, last: Troubled['last'] }} Resource
 */

/** @param {readonly string[]} texts */
const distinct = (texts) => [...new Set(texts.filter((text) => text !== ''))].sort()

/** @param {string} address */
const hostOf = (address) => address.slice(0, address.lastIndexOf(':'))

/**
 * @param {readonly ClientView[]} clients
 * @returns {Application[]}
 */
export function applicationsOf(clients) {
  const byName = Map.groupBy(clients, ({ application }) => application)
  return [...byName]
    .map(([name, own]) => ({
      name,
      groups: distinct(own.map(({ group }) => group)),
      versions: distinct(own.map(({ version, isNodeClient }) => (isNodeClient ? 'Node.js' : version))).sort(
        new Intl.Collator('en', { numeric: true }).compare
      ),
      transports: distinct(own.map(({ transport = 'TCP' }) => transport)),
      instances: distinct(own.map(({ address }) => hostOf(address))),
      resources: distinct(own.flatMap(({ resources }) => resources)),
      tms: own.filter(({ role }) => role === 'TM').length,
      rms: own.filter(({ role }) => role === 'RM').length,
      requests: own.reduce((sum, { requests }) => sum + requests, 0),
      calls: own.reduce((sum, { calls }) => sum + calls, 0),
      clients: own.toSorted((a, b) => a.address.localeCompare(b.address))
    }))
    .sort((a, b) => a.name.localeCompare(b.name))
}

/** @param {Resource} resource */
const rank = ({ rms, last }) => (rms === 0 ? 0 : last ? 1 : 2)

/**
 * Lists the resources. Resources without an RM come first, followed by resources with errors.
 * @param {readonly ClientView[]} clients
 * @param {readonly Troubled[]} troubled
 * @returns {Resource[]}
 */
export function resourcesOf(clients, troubled) {
  /** @type {Map<string, ClientView[]>} */
  const serving = new Map(troubled.map(({ resource }) => [resource, []]))
  for (const client of clients) {
    for (const resource of client.resources) {
      const own = serving.get(resource)
      if (own) own.push(client)
      else serving.set(resource, [client])
    }
  }
  return [...serving]
    .map(([resource, own]) => ({
      resource,
      // For a resource without an RM, list the services that have to be started.
      applications: distinct(
        own.length > 0
          ? own.map(({ application }) => application)
          : (troubled.find((one) => one.resource === resource)?.services ?? [])
      ),
      rms: own.length,
      calls: own.reduce((sum, { calls }) => sum + calls, 0),
      last: troubled.find((one) => one.resource === resource)?.last ?? null
    }))
    .sort((a, b) => rank(a) - rank(b) || a.resource.localeCompare(b.resource))
}
