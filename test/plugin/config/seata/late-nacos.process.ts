// A server whose settings are in a Nacos that starts later.
import test, { type ExecutionContext } from 'ava'
import { FakeNacos } from '../../../gateway/discovery/registry/fake-nacos.ts'
import { temporaryDirectory } from '../../../support/directory.ts'
import { eventually } from '../../../support/eventually.ts'
import { ServerProcess } from '../../../support/processes.ts'

function start(t: ExecutionContext, nacos: FakeNacos, address = nacos.hosts): ServerProcess {
  const env = {
    SEATA_CONFIG_TYPE: 'nacos',
    SEATA_CONFIG_NACOS_SERVER_ADDR: address,
    SEATA_CONFIG_NACOS_USERNAME: 'nacos',
    SEATA_CONFIG_NACOS_PASSWORD: 'top-secret',
    SEATA_REGISTRY: `nacos://nacos:top-secret@${nacos.hosts}`
  }
  return new ServerProcess(t, ['start', '--port', '0', '--http-port', '0'], env, temporaryDirectory(t))
}

test('a server waits until Nacos knows its user, says why, and can be stopped meanwhile', async (t) => {
  const nacos = await FakeNacos.start(t, { password: 'not loaded yet' })
  nacos.configs.set('/SEATA_GROUP/seata.properties', 'server.undo.logSaveDays=9')
  const [patient, stopped] = [start(t, nacos), start(t, nacos)]
  await eventually(() => [patient, stopped].every(({ stderr }) => /login is refused.*retrying/.test(stderr)))
  await stopped.kill('SIGTERM')
  t.like(await stopped.exited, { code: 0 })
  nacos.password = 'top-secret'
  await patient.ready()
  await eventually(() => patient.stderr.includes('"undoLogSaveDays":9'))
  t.notRegex(patient.stderr, /top-secret/)
})

test('a server does not wait for a Nacos without an address', async (t) => {
  t.like(await start(t, await FakeNacos.start(t), '').exited, { code: 2 })
})
