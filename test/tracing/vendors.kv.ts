// The plugin in apps that trace with the real Sentry or dd-trace, which talk only to a mock.
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { buffer } from 'node:stream/consumers'
import { gunzipSync } from 'node:zlib'
import { install } from '../plugin/client/libraries/install.ts'
import { eventually } from '../support/eventually.ts'
import { longTest } from '../support/long-test.ts'
import { silentServer } from '../support/ports.ts'
import { connect, NodeProgram } from '../support/processes.ts'

const SETUPS = {
  '@sentry/node': (at: string, rate: number) =>
    `vendor.init({ dsn: 'http://key@${at}/1', tracesSampleRate: ${rate}, defaultIntegrations: false, enableOpenTelemetrySetup: true })`,
  'dd-trace': (at: string, rate: number) =>
    `new (vendor.init({ url: 'http://${at}', sampleRate: ${rate}, plugins: false, flushInterval: 50 }).TracerProvider)().register()`
}
const QUIET = {
  DD_INSTRUMENTATION_TELEMETRY_ENABLED: 'false',
  DD_REMOTE_CONFIGURATION_ENABLED: 'false',
  DD_CRASHTRACKING_ENABLED: 'false'
}

for (const name of ['@sentry/node', 'dd-trace'] as const)
  for (const [rate, sampler, expected] of [
    [0, undefined, 0],
    [1, undefined, 3],
    [0, 'parentbased_always_on', 3]
  ] as const)
    longTest(`${name} at the rate ${rate}, with our sampler ${sampler}, gets ${expected} of 3 rollbacks`, async (t) => {
      let received = ''
      const mock = createServer(async (request, response) => {
        const body = await buffer(request).catch(() => null)
        if (body) received += request.headers['content-encoding'] === 'gzip' ? gunzipSync(body) : body
        response.end('{}')
      })
      await once(mock.listen(0, '127.0.0.1'), 'listening')
      t.teardown(() => mock.close().closeAllConnections())
      const code = `
        const vendor = (await import('node:module')).createRequire(${JSON.stringify(`${await install(name)}/`)})('${name}')
        ${SETUPS[name](`127.0.0.1:${(mock.address() as AddressInfo).port}`, rate)}
        const app = (await import('fastify')).default()
        await app.register(import('./plugin/index.ts'), { port: 0, kv: 'memory:' }).ready()
        console.log('port', app.seata.address.port)`
      const app = new NodeProgram(t, ['--input-type=module', '-e', code], { ...QUIET, OTEL_TRACES_SAMPLER: sampler })
      const tm = await connect(t, { port: Number((await app.line(/port \D*(\d{3,})/))[1]) })
      await tm.registerTM()
      const xids = [(await tm.begin()).xid, (await tm.begin()).xid, (await tm.begin()).xid]
      for (const xid of xids) await tm.rollback(xid)
      // A client's own decision always counts, so this one shows that the earlier spans have been sent.
      tm.traceparent = '00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01'
      const last = await tm.begin()
      await tm.rollback(last.xid)
      const found = () => xids.filter((xid) => received.includes(xid)).length
      await eventually(() => received.includes(last.xid) && received.includes('rolled-back') && found() >= expected)
      t.is(found(), expected)
    })

longTest("in Sentry, a handler's own spans grow with the logarithm of its retries", async (t) => {
  const code = `
    const vendor = (await import('node:module')).createRequire(${JSON.stringify(`${await install('@sentry/node')}/`)})('@sentry/node')
    ${SETUPS['@sentry/node'](await silentServer(t), 1)}
    const { BranchTrace } = await import('./plugin/client/connection/branch-trace.ts')
    const branch = vendor.startSpan({ name: 'order' }, (span) => new BranchTrace({ ...span.spanContext(), isRemote: true }))
    let spans = 0
    const handle = async () => vendor.startSpan({ name: 'query' }, (span) => ({ result: 'again', status: (spans += span.isRecording()) }))
    for (let i = 0; i < 100; i++) await branch.run('commit', {}, handle)
    console.log('spans ' + spans)`
  t.is((await new NodeProgram(t, ['--input-type=module', '-e', code]).line(/spans (\d+)/))[1], '8')
})
