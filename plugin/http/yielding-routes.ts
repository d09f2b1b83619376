// Lets routes yield to those that the app has itself, whether they were added before or after. So an app still starts, and answers as it did, when a new
// version of the plugin brings further routes.
import type { FastifyInstance, RouteOptions } from 'fastify'
import { belowPrefix } from './route-name.ts'

/** Routes that were not in 0.1. All others are the plugin's since then, and an app that has one of them does not start. */
const NEW = /^\/(ui|api\/v1|metadata\/v1\/(groups|changeCluster))(\/|$)/

/** Belongs to one route. */
interface Turn {
  yields: boolean
}

/** Fastify finds a route with a constraint before one without, if the constraint matches. Ours matches any request until the route yields. */
const NAME = 'seataRoute'
const REQUEST = 'any'
const STRATEGY = {
  name: NAME,
  deriveConstraint: () => REQUEST,
  storage: () => {
    /** Which of the routes with one path have this constraint, as a bitmap. */
    const routes = new Map<unknown, number>()
    return {
      set: (turn: unknown, bits: unknown) => void routes.set(turn, bits as number),
      // biome-ignore lint/suspicious/noExplicitAny: the router's types expect a handler here, but it stores bitmaps
      get: (wanted: unknown): any => {
        if (wanted !== REQUEST) return routes.get(wanted)
        let bits = 0
        for (const [turn, own] of routes) if (!(turn as Turn).yields) bits |= own
        return bits
      }
    }
  }
}

/** Call this before the routes of the scope are added. */
export function yieldToApp(app: FastifyInstance, scope: FastifyInstance): void {
  if (!app.hasConstraintStrategy(NAME)) app.addConstraintStrategy(STRATEGY)
  const added: { readonly method: RouteOptions['method']; readonly url: string; readonly turn: Turn }[] = []
  scope.addHook('onRoute', (route) => {
    const { method, url } = route
    if (!NEW.test(belowPrefix(url, scope.prefix))) return
    const turn = { yields: false }
    route.constraints = { ...route.constraints, [NAME]: turn }
    added.push({ method, url, turn })
  })
  app.addHook('onReady', async () => {
    const taken = added.filter(({ method, url, turn }) => {
      turn.yields = [method].flat().some((one) => isTaken(app, one, url))
      return turn.yields
    })
    if (taken.length === 0) return
    const routes = [...new Set(taken.map(({ url }) => url))]
    app.log.warn(
      { routes },
      'the app has these routes itself, so those of fastify-seata are missing: give it a `prefix`'
    )
  })
}

/** Looks only at routes without constraints, so not at ours. */
function isTaken(app: FastifyInstance, method: string, url: string): boolean {
  if (app.hasRoute({ method, url } as never)) return true
  const path = url.replace(/:\w+|\*/g, 'x')
  const found = app.findRoute({ method, url: path } as never) as { params?: Record<string, string> } | null
  // A route for everything, such as that of static files, leaves room for others.
  return found !== null && found.params?.['*'] !== path.slice(1)
}
