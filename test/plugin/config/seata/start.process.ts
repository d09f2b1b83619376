// The command in the place of Seata's server: with its variables, its settings in Nacos, and its probe.
import test from 'ava'
import { objectionsOf } from '../../../../gateway/migration/shared-names.ts'
import { FakeNacos } from '../../../gateway/discovery/registry/fake-nacos.ts'
import { eventually } from '../../../support/eventually.ts'
import { longUnless } from '../../../support/long-test.ts'
import { ServerProcess } from '../../../support/processes.ts'

for (const workers of ['1', '2']) {
  longUnless(workers === '1')(
    `${workers} workers: reads Nacos, registers SEATA_IP there, and leads from / to the console`,
    async (t) => {
      const nacos = await FakeNacos.start(t)
      nacos.configs.set('/SEATA_GROUP/seata.properties', 'server.undo.logSaveDays=9')
      const env = {
        ...{ SEATA_IP: '10.0.0.7', SEATA_CONFIG_TYPE: 'nacos', SEATA_CONFIG_NACOS_SERVERADDR: nacos.hosts },
        ...{ 'seata.registry.type': 'nacos', 'seata.registry.nacos.server-addr': nacos.hosts }
      }
      const args = ['start', '--port', '0', '--http-port', '0', '--kv', 'memory:', '--workers', workers]
      const server = new ServerProcess(t, args, env)
      const { port, httpPort } = await server.ready()
      await eventually(
        () => nacos.instances[0]!.size > 0 && server.stderr.includes('"undoLogSaveDays":9'),
        'the registration'
      )
      t.like([...nacos.instances[0]!.values()][0], { ip: '10.0.0.7', port })
      const page = await fetch(`http://127.0.0.1:${httpPort}/`)
      t.deepEqual([page.status, page.url], [200, `http://127.0.0.1:${httpPort}/ui/`])
      t.is((await server.kill('SIGTERM')).code, 0)
    }
  )
}

test('a name in SEATA_IP is registered as its IP address, and one in advertise as it is', async (t) => {
  // Like a name, this is no IP address to Node.js. But every system resolves it without DNS.
  const name = '127.1'
  for (const [ip, more] of [
    ['127.0.0.1', ['--host', '127.0.0.1']],
    // Clients on other machines could not use the loopback address.
    [name, ['--host', '0.0.0.0']],
    [name, ['--host', '127.0.0.1', '--advertise', `${name}:0`]]
  ] as const) {
    const nacos = await FakeNacos.start(t)
    const url = `nacos://${nacos.hosts}`
    const args = ['start', '--port', '0', '--http-port', '0', '--kv', 'memory:', '--registry', url, ...more]
    const { port } = await new ServerProcess(t, args, { SEATA_IP: name }).ready()
    await eventually(() => nacos.instances[0]!.size > 0, 'the registration')
    t.like([...nacos.instances[0]!.values()][0], { ip, port })
    t.deepEqual(await objectionsOf([url], () => [`${name}:${port}`]), [], 'a move takes the entry for a Java server')
  }
})
