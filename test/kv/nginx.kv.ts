// Transactional routes behind a real nginx with its defaults, which drop headers with an underscore.
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import test from 'ava'
import { choosePorts } from '../../examples/shop/program.ts'
import { accepts, awaitReady, findTool, Processes } from '../interop/processes.ts'
import { createService, sharedCoordinator } from '../plugin/client/routes/service.ts'
import { temporaryDirectory } from '../support/directory.ts'
import { PATIENCE_MS } from '../support/eventually.ts'

const server = sharedCoordinator()

test('a transaction passes nginx; TX_XID alone does not, and a mandatory route says so', async (t) => {
  const callee = await createService(t, server(), { trust: ({ headers }) => headers.authorization === 'service' })
  callee.app.get('/', { config: { transaction: { propagation: 'mandatory' } } }, () => callee.work().then(() => 'done'))

  const folder = temporaryDirectory(t)
  const { port } = await choosePorts(['port'])
  const temporary = ['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi'].map((name) => `${name}_temp_path ${name};`)
  writeFileSync(
    join(folder, 'nginx.conf'),
    `daemon off; master_process off; pid nginx.pid; events {}
    http { access_log off; ${temporary.join(' ')} server { listen 127.0.0.1:${port}; location / { proxy_pass ${await callee.listen()}; } } }`
  )
  const processes = new Processes(folder)
  t.teardown(() => processes.end())
  const nginx = processes.start('nginx', {
    command: findTool('nginx'),
    args: ['-p', folder, '-c', 'nginx.conf', '-e', 'stderr']
  })
  await awaitReady(nginx, PATIENCE_MS, async () => (await accepts(port)) || undefined)

  const origin = `http://127.0.0.1:${port}`
  const { app } = await createService(t, server(), { propagateTo: [origin] })
  await app.ready()
  const get = async (headers: Record<string, string>) => (await fetch(origin, { headers })).text()
  const work = async ({ xid }: { xid: string }) => {
    t.is(await get({ authorization: 'service' }), 'done')
    t.deepEqual(callee.xids, [xid])
    t.regex(await get({ authorization: 'outsider' }), /SEATA_NOT_JOINED/)
    const likeJava = () => get({ authorization: 'service', TX_XID: xid })
    t.regex(await app.seata.transaction({ propagation: 'notSupported' }, likeJava), /SEATA_NO_TRANSACTION/)
    throw new Error('failed')
  }
  await t.throwsAsync(app.seata.transaction({}, work), { message: 'failed' })
  t.is(await callee.fate(), 'rolled back')
  t.is(callee.xids.length, 1)
})
