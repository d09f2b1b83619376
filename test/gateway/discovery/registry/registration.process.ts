// Registries do not keep a process from ending.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import test from 'ava'
import { stopwatch } from '../../../support/measuring.ts'
import { HttpRegistry } from './http-registry.ts'

test('registries that do not answer keep no process alive after the stop', async (t) => {
  const { port } = await HttpRegistry.start(t, () => new Promise(() => {}))
  const servers = Array(5).fill(`127.0.0.1:${port}`)
  const code = `
    import { Registries } from ${JSON.stringify(import.meta.resolve('../../../../gateway/discovery/registry/registries.ts'))}
    const all = new Registries(['nacos://${servers}'], { info() {}, warn() {} })
    all.announce('10.0.0.21:8091', '10.0.0.21:7091')
    await all.withdraw()
    console.log('stopped')`
  const child = spawn(process.execPath, ['--input-type=module', '--eval', code], {
    stdio: ['ignore', 'pipe', 'inherit']
  })
  await once(child.stdout, 'data')
  const within = stopwatch(t)
  t.deepEqual(await once(child, 'exit'), [0, null])
  within(4_000)
})
