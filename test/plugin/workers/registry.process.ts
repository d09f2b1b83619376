// Service registries get the address that all workers share once, whatever happens to single workers.
import { HttpRegistry } from '../../gateway/discovery/registry/http-registry.ts'
import { eventually } from '../../support/eventually.ts'
import { longTest } from '../../support/long-test.ts'
import { WorkersProcess } from './servers.ts'

interface Detail {
  readonly registries: readonly { readonly registered: boolean }[]
}

longTest('one worker registers the shared address, and the one that replaces it goes on', async (t) => {
  const registry = await HttpRegistry.start(t, () => ({ json: { code: 0, data: 'ok' } }))
  const server = new WorkersProcess(t, 3, 'memory:', ['--registry', `nacos://127.0.0.1:${registry.port}`])
  const { port } = await server.ready()
  const instances = () => registry.requests.filter(({ path }) => path.endsWith('/instance'))
  const isRegistered = async () => {
    const { registries } = await server.get<Detail>('/health/detail')
    return registries.length === 1 && registries[0]!.registered
  }
  await eventually(isRegistered, 'the registration, as every worker tells it')
  const before = instances().length
  process.kill(server.pids.get(1)!, 'SIGKILL')
  await eventually(() => instances().length > before, 'the registration by the next worker')
  await eventually(isRegistered, 'the same as before')
  t.is((await server.kill('SIGTERM')).code, 0)
  t.deepEqual(new Set(instances().map(({ query }) => query.port)), new Set([String(port)]))
  t.is(instances().filter(({ method }) => method === 'DELETE').length, 1)
  t.is(instances().at(-1)!.method, 'DELETE')
})
