// A fallback commits only if the node can rule out the work of the failed request, whatever the gateway's version.
import from from '@fastify/reply-from'
import { createService, startCallee, TRANSACTIONAL } from '../plugin/client/routes/service.ts'
import { temporaryDirectory } from '../support/directory.ts'
import { longTest } from '../support/long-test.ts'
import { ServerProcess } from '../support/processes.ts'
import { checkout } from './released.ts'

for (const old of ['gateway', 'node'])
  longTest(`a fallback behind a ${old} of 0.7`, async (t) => {
    const start = (role: string, ...args: string[]) =>
      new ServerProcess(
        t,
        [role, '--http-port', '0', ...args],
        {},
        undefined,
        role === old ? checkout('6fe744f') : undefined
      )
    const node = start('node', '--link', '127.0.0.1:0', '--name', 'n1', '--kv', `sqlite:${temporaryDirectory(t)}`)
    const [, link] = await node.line(/(127\.0\.0\.1:\d+).*HTTP on/)
    const { port } = await start('gateway', '--nodes', link!, '--port', '0').ready()
    const { origin } = await startCallee(t, async ({ url, headers }, response) => {
      if (url === '/writes') await app.seata.join(String(headers.tx_xid), work)
      response.writeHead(500).end()
    })
    const { app, work, fate, xids } = await createService(t, `127.0.0.1:${port}`, { propagateTo: [origin] })
    await app.register(from, { base: origin })
    app.get('/*', TRANSACTIONAL, async ({ url }, reply) => {
      await work()
      return reply.from(url, { onResponse: () => void reply.code(200).send() })
    })
    const send = async (url: string) => [(await app.inject(url)).statusCode, await fate(xids.length - 1)]
    t.deepEqual(await send('/reads'), old === 'node' ? [503, 'rolled back'] : [200, 'committed'])
    t.deepEqual(await send('/writes'), [503, 'rolled back'])
  })
