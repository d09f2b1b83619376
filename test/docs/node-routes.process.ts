// Runs the code of docs/guides/node/routes.md as it is printed, with other addresses.
import { readFileSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import test from 'ava'
import { startCallee } from '../plugin/client/routes/service.ts'
import { startApp } from '../support/app.ts'
import { temporaryDirectory } from '../support/directory.ts'
import { NodeProgram } from '../support/processes.ts'

const ROOT = join(import.meta.dirname, '../..')
const page = readFileSync(join(ROOT, 'docs/guides/node/routes.md'), 'utf8')
const [orders, participant, mayFail, proxy] = [...page.matchAll(/```ts\n(.*?)```/gs)].map(([, code]) => code!)

test('a route, a participant, a call that may fail, and a proxy', async (t) => {
  const { port } = await startApp(t)
  const payment = await startCallee(t, ({ url }, response) =>
    response.writeHead(url === '/points' ? 500 : url === '/empty' ? 204 : 200).end('{"code":0}')
  )
  const code = `${orders}${proxy}
    app.post('/points', { config: { transaction: true } }, async () => { ${mayFail}; return points.status })
    for (const url of ['/orders', '/points', '/checkout']) console.log((await app.inject({ method: 'POST', url })).body)
    for (const method of ['DELETE', 'GET']) console.log((await app.inject({ method, url: '/checkout/empty' })).statusCode)
    await app.close()
    {
      const app = Fastify().addHook('preHandler', async (request) => { request.user = { isService: true } })
      ${participant}
      console.log((await app.inject({ method: 'POST', url: '/charge', headers: { TX_XID: '127.0.0.1:1:1' } })).body)
      await app.close()
    }`
  const folder = temporaryDirectory(t)
  symlinkSync(join(ROOT, 'node_modules'), join(folder, 'node_modules'))
  writeFileSync(
    join(folder, 'app.mts'),
    code.replaceAll('seata:8091', `127.0.0.1:${port}`).replaceAll('http://payment:8080', payment.origin)
  )
  const program = new NodeProgram(t, ['--import', './examples/from-source.ts', join(folder, 'app.mts')])
  t.is((await program.exited).code, 0, program.stderr)
  t.is(program.stdout, '{"message":"thank you"}\n500\n{"code":0}\n204\n204\n{"joined":"127.0.0.1:1:1"}\n')
  t.is(new Set(payment.requests.flatMap(({ headers }) => headers.tx_xid ?? [])).size, 4)
})
