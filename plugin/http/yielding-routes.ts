// Lets our routes yield to those of the app, whether they were added before or after. So the app starts, and answers as
// it did without the plugin.
import type { IncomingMessage } from 'node:http'
import type { FastifyInstance, RouteOptions } from 'fastify'
import type { Logger } from '../../tc-core/base/logger.ts'
import { belowPrefix } from './route-name.ts'

/**
 * The routes that yield to every route of the app that matches. Our other routes, such as `/health`, yield only to a
 * route with the same path.
 */
const YIELDS_TO_PATTERNS = /^\/(ui|transactions|api\/v1|metadata\/v1\/(groups|changeCluster))(\/|$)/
const OUTER_SLASHES = /^\/|\/$/g
const SAME_URLS =
  'the app and fastify-seata have the same URLs: the app answers `routes`, and fastify-seata answers `shadowing`. Give it a `routesAddress` or a `prefix`'

/**
 * Fastify finds a route with a constraint before one without, if the constraint matches. Ours matches unless the route
 * yields for the request's host.
 */
interface Constraint {
  yields?: (host: string) => boolean
}

const NAME = 'seataRoute'
const STRATEGY = {
  name: NAME,
  deriveConstraint: ({ headers }: Pick<IncomingMessage, 'headers'>) => headers.host ?? headers[':authority'] ?? '',
  storage: () => {
    /** Which of the routes with one path have this constraint, as a bitmap. */
    const routes = new Map<unknown, number>()
    return {
      set: (constraint: unknown, bits: unknown) => void routes.set(constraint, bits as number),
      get: (wanted: unknown) => {
        if (typeof wanted !== 'string') return routes.get(wanted) as never
        let bits = 0
        for (const [constraint, own] of routes) if (!(constraint as Constraint).yields?.(wanted)) bits |= own
        return bits as never
      }
    }
  }
}

/** Call this before the routes of the scope are added. */
export function yieldToApp(scope: FastifyInstance, logger: Logger): void {
  const added = new Map<Constraint, RouteOptions>()
  scope.addHook('onRoute', (route) => {
    // Added only when the first route needs it, because a strategy costs time in every request of the app.
    if (!scope.hasConstraintStrategy(NAME)) scope.addConstraintStrategy(STRATEGY)
    const constraint = {}
    route.constraints = { ...route.constraints, [NAME]: constraint }
    added.set(constraint, { ...route })
  })
  // @fastify/cors answers OPTIONS for all URLs.
  const has = (owner: Owner, { method, url }: RouteOptions, host: string) =>
    [method].flat().some((one) => one !== 'OPTIONS' && ownerOf(scope, one, url, host) === owner)
  let hasWarned = false
  const warnOnce = (host: string) => {
    if (hasWarned) return
    const urlsOf = (owner: Owner) =>
      new Set([...added.values()].flatMap((route) => (has(owner, route, host) ? route.url : [])))
    const routes = urlsOf('app')
    const shadowing = [...urlsOf('shared')].filter((url) => !routes.has(url))
    hasWarned = routes.size + shadowing.length > 0
    if (hasWarned) logger.warn({ routes: [...routes], shadowing }, SAME_URLS)
  }
  scope.addHook('onReady', async () => {
    warnOnce('')
    // Fastify cannot list the hosts for which the app has routes, so each request is checked.
    for (const [constraint, route] of added)
      constraint.yields = (host) => {
        const yields = has('app', route, host)
        if (yields) warnOnce(host)
        return yields
      }
  })
}

/** Who answers a URL. `shared` means that the app would answer it without the plugin, but the plugin keeps it. */
type Owner = 'app' | 'shared' | 'plugin'

function ownerOf(scope: FastifyInstance, method: string, url: string, host: string): Owner {
  const path = url.replace(/:\w+|\*/g, 'x')
  // Without our constraint, this does not find our routes.
  const paramsOf = (one: string) => scope.findRoute({ method: one, url: path, constraints: { host } })?.params
  const params = paramsOf(method)
  if (!params) return 'plugin'
  if (Object.keys(params).length === 0 || scope.hasRoute({ method, url })) return 'app'
  // The route may be `*` or `/*`, and the router may drop a trailing slash.
  const isCatchAll = params['*']?.replace(OUTER_SLASHES, '') === path.replace(OUTER_SLASHES, '')
  // With a prefix, our routes win over a catch-all route: a prefix is how users place them beside one.
  if (isCatchAll && scope.prefix.replace(/\/$/, '') !== '') return 'plugin'
  if (!YIELDS_TO_PATTERNS.test(belowPrefix(url, scope.prefix))) return 'shared'
  // A catch-all route that only answers GET serves static files. One that takes POST as well is a proxy, and we cannot
  // know the URLs behind it.
  return !isCatchAll || paramsOf('POST') ? 'app' : 'shared'
}
