// Frequent probes must not fill the log of an app.
import test from 'ava'
import Fastify from 'fastify'
import { healthRoutes } from '../../plugin/telemetry/health.ts'

test('an app logs probes only while it is being debugged', async (t) => {
  for (const [level, expected] of Object.entries({ info: 0, debug: 2 })) {
    let lines = 0
    const app = Fastify({ logger: { level, stream: { write: () => void lines++ } } })
    app.register(healthRoutes, { health: { troubles: () => [], detail: () => ({}) } })
    t.is((await app.inject('/health?probe=ready')).statusCode, 200)
    t.is(lines, expected, level)
  }
})
