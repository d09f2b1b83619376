// Lets our routes yield to those of the app, whether they were added before or after. So the app starts, and answers as it did without the plugin.
import type { FastifyInstance, RouteOptions } from 'fastify'
import type { Logger } from '../../tc-core/base/logger.ts'
import { belowPrefix } from './route-name.ts'

/** These yield to every route of the app that matches. The others have been ours since 0.1, and yield only to a route with the same path. */
const YIELDS_TO_PATTERNS = /^\/(ui|api\/v1|metadata\/v1\/(groups|changeCluster))(\/|$)/

/** Fastify finds a route with a constraint before one without, if the constraint matches. Ours matches any request until the route yields. */
interface Constraint {
  yields: boolean
}

const NAME = 'seataRoute'
const ANY_REQUEST = 'any'
const STRATEGY = {
  name: NAME,
  deriveConstraint: () => ANY_REQUEST,
  storage: () => {
    /** Which of the routes with one path have this constraint, as a bitmap. */
    const routes = new Map<unknown, number>()
    return {
      set: (constraint: unknown, bits: unknown) => void routes.set(constraint, bits as number),
      get: (wanted: unknown) => {
        if (wanted !== ANY_REQUEST) return routes.get(wanted) as never
        let bits = 0
        for (const [constraint, own] of routes) if (!(constraint as Constraint).yields) bits |= own
        return bits as never
      }
    }
  }
}

/** Call this before the routes of the scope are added. */
export function yieldToApp(scope: FastifyInstance, logger: Logger): void {
  const added: (RouteOptions & { readonly constraint: Constraint })[] = []
  scope.addHook('onRoute', (route) => {
    // Only now, because a strategy costs time in every request of the app.
    if (!scope.hasConstraintStrategy(NAME)) scope.addConstraintStrategy(STRATEGY)
    const constraint = { yields: false }
    route.constraints = { ...route.constraints, [NAME]: constraint }
    added.push({ ...route, constraint })
  })
  scope.addHook('onReady', async () => {
    const [missing, shadowing] = [new Set<string>(), new Set<string>()]
    for (const { method, url, constraint } of added) {
      const owners = [method].flat().map((one) => ownerOf(scope, one, url))
      constraint.yields = owners.includes('app')
      if (constraint.yields) missing.add(url)
      else if (owners.includes('shared')) shadowing.add(url)
    }
    if (missing.size + shadowing.size === 0) return
    logger.warn(
      { routes: [...missing], shadowing: [...shadowing] },
      'the app and fastify-seata have the same URLs: the app answers `routes`, and fastify-seata answers `shadowing`. Give it a `routesAddress` or a `prefix`'
    )
  })
}

/** `shared`: the app would answer this URL without the plugin, but it stays ours. */
function ownerOf(scope: FastifyInstance, method: string, url: string): 'app' | 'shared' | 'plugin' {
  // Both calls see only routes without constraints, so not ours.
  if (scope.hasRoute({ method, url })) return 'app'
  const path = url.replace(/:\w+|\*/g, 'x')
  const match = (one: string) => scope.findRoute({ method: one, url: path }) as { params: { '*'?: string } } | null
  const found = match(method)
  if (!found) return 'plugin'
  const isCatchAll = found.params['*'] === path.slice(1)
  // A prefix is the way to make room beside a route for everything.
  if (isCatchAll && scope.prefix.replace(/\/$/, '') !== '') return 'plugin'
  if (!YIELDS_TO_PATTERNS.test(belowPrefix(url, scope.prefix))) return 'shared'
  // A route for everything that only answers GET serves static files. One that takes POST as well is a proxy, and we cannot know the URLs behind it.
  return !isCatchAll || match('POST') ? 'app' : 'shared'
}
