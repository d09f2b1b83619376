// A whole process that accepts only certificates of its authority, as Seata clients, tools and browsers see it.
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { request } from 'node:https'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { type ConnectionOptions, connect } from 'node:tls'
import test, { type ExecutionContext } from 'ava'
import { SeataClient } from '../../../client/client.ts'
import { temporaryDirectory } from '../../../support/directory.ts'
import { connect as connectPlain, ServerProcess } from '../../../support/processes.ts'
import { createCertificate } from './certificates.ts'

const authority = createCertificate({ name: 'authority', names: [] })
const own = createCertificate({ name: 'coordinator', by: authority })
const known = createCertificate({ name: 'payments', by: authority })

async function start(t: ExecutionContext, ...modes: string[]) {
  const folder = temporaryDirectory(t)
  const file = (name: string, ...pem: string[]) => {
    const path = join(folder, name)
    writeFileSync(path, pem.join(''))
    return path
  }
  const ca = file('ca.pem', authority.cert)
  const args = ['start', '--port', '0', '--http-port', '0', '--kv', 'memory:']
  const process = new ServerProcess(t, [
    ...args,
    ...modes,
    '--tls-ca',
    ca,
    '--tls-cert',
    file('own.pem', own.cert, own.key)
  ])
  return { process, ca, known: file('known.pem', known.cert, known.key), ...(await process.ready()) }
}

/** Calls a command. Resolves with all that it says. */
async function command(t: ExecutionContext, args: string[], env: NodeJS.ProcessEnv): Promise<string> {
  const program = new ServerProcess(t, args, env)
  await program.exited
  return program.stdout + program.stderr
}

async function seataClient(t: ExecutionContext, options: ConnectionOptions): Promise<SeataClient> {
  const socket = connect({ host: '127.0.0.1', ca: authority.cert, ...options })
  t.teardown(() => socket.destroy())
  await once(socket, 'secureConnect')
  return new SeataClient(socket, { port: options.port! }).keepAlive()
}

async function health(options: ConnectionOptions): Promise<string> {
  const sent = request({ host: '127.0.0.1', path: '/health', ca: authority.cert, ...options }).end()
  const [response] = await once(sent, 'response')
  return text(response)
}

test('with its own certificate, a client can do everything', async (t) => {
  const { port, httpPort, ca, known: file } = await start(t, '--tls', 'verified')
  const client = await seataClient(t, { port, ...known })
  await client.registerTM()
  const { xid } = await client.begin()
  for (const one of [port, httpPort]) t.is(await health({ port: one, ...known }), '"ok"')
  const env = { SEATA_TLS_CERT: file, SEATA_TLS_CA: ca }
  for (const at of [`127.0.0.1:${httpPort}`, `https://localhost:${httpPort}`])
    t.true((await command(t, ['tx', 'list', '--at', at], env)).includes(xid), at)
})

test('without one, nobody gets in', async (t) => {
  const { port, httpPort, ca } = await start(t, '--tls', 'verified')
  const client = await seataClient(t, { port })
  await t.throwsAsync(client.registerTM(), { message: /closed|reset/i })
  for (const one of [port, httpPort]) await t.throwsAsync(health({ port: one }))
  const at = `127.0.0.1:${httpPort}`
  t.is((await fetch(`http://${at}/health`)).status, 400)
  t.regex(await command(t, ['tx', 'list', '--at', at], {}), /only encrypted requests/)
  t.regex(await command(t, ['tx', 'list', '--at', at], { SEATA_TLS_CA: ca }), /does not answer/)
})

test('Seata clients may be plain while HTTP is encrypted, also on their port', async (t) => {
  const { port, httpPort } = await start(t, '--tls', 'required', '--tls-clients', 'optional')
  const client = await connectPlain(t, { port })
  await client.registerTM()
  t.is((await client.begin()).resultCode, 1)
  for (const one of [port, httpPort]) {
    t.is((await fetch(`http://127.0.0.1:${one}/health`)).status, 400)
    t.is(await health({ port: one }), '"ok"')
  }
})
