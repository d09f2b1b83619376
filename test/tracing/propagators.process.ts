// An app whose SDK does not read `traceparent` still does not trace the requests of our other processes.
import { once } from 'node:events'
import { createRequire } from 'node:module'
import type { AddressInfo } from 'node:net'
import { HttpInstrumentation } from '@opentelemetry/instrumentation-http'
import { NodeSDK } from '@opentelemetry/sdk-node'
import test from 'ava'
import { requestPeer } from '../../gateway/http/peer-fetch.ts'
import { PATIENCE_MS } from '../support/eventually.ts'

test('with only the B3 propagator, a customer is traced and another gateway is not', async (t) => {
  process.env.OTEL_PROPAGATORS = 'b3'
  const paths: unknown[] = []
  const rest = { onEnd() {}, async forceFlush() {}, async shutdown() {} }
  const sdk = new NodeSDK({
    autoDetectResources: false,
    instrumentations: [new HttpInstrumentation()],
    spanProcessors: [{ ...rest, onStart: ({ attributes }) => paths.push(attributes['url.path']) }],
    metricReaders: [],
    logRecordProcessors: []
  })
  sdk.start()
  t.teardown(() => sdk.shutdown())
  // The instrumentation hooks into `require`.
  const http: typeof import('node:http') = createRequire(import.meta.url)('node:http')
  const server = http.createServer((_, response) => response.end()).listen(0, '127.0.0.1')
  t.teardown(() => server.close())
  await once(server, 'listening')
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`
  await requestPeer(`${url}/health/detail`, { timeoutMs: PATIENCE_MS })
  await fetch(`${url}/orders`)
  t.deepEqual(paths, ['/orders'])
})
