// Real stores that accept only clients with a certificate.
import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import test, { type ExecutionContext } from 'ava'
import { failureOf } from '../../tc-core/storage/common/port.ts'
import { openStorage } from '../../tc-core/storage/open.ts'
import { type Certificate, createCertificate } from '../plugin/security/tls/certificates.ts'
import { temporaryDirectory } from '../support/directory.ts'
import { eventually } from '../support/eventually.ts'
import { freePort } from '../support/ports.ts'
import { certificateDays, TOLD, toldOf } from '../tc-core/storage/told.ts'
import { findEtcd } from './etcd.ts'

const authority = createCertificate({ name: 'authority', names: [] })
const server = createCertificate({ name: 'store', by: authority })
const known = createCertificate({ name: 'known', by: authority })
const stranger = createCertificate({ name: 'stranger' })

/** The client reads the server's alert, or notices first that the connection is closed. */
const REFUSED = /certificate|alert unknown ca|ECONNRESET|EPIPE|closed/

/** The command line of a store, in a folder that has its `server.pem`, `server.key` and `ca.pem`. */
const STORES: Record<string, (port: number) => string[]> = {
  etcds: (port) => [
    findEtcd(),
    ...['--data-dir=data', '--log-level=error', '--client-cert-auth', '--trusted-ca-file=ca.pem'],
    ...['--cert-file=server.pem', '--key-file=server.key', '--listen-peer-urls=http://127.0.0.1:0'],
    ...['listen', 'advertise'].map((kind) => `--${kind}-client-urls=https://127.0.0.1:${port}`)
  ],
  rediss: (port) => [
    'redis-server',
    ...[
      '--port',
      '0',
      '--tls-port',
      `${port}`,
      '--bind',
      '127.0.0.1',
      '--appendonly',
      'yes',
      '--appendfsync',
      'always'
    ],
    ...['--tls-cert-file', 'server.pem', '--tls-key-file', 'server.key', '--tls-ca-cert-file', 'ca.pem'],
    ...['--tls-auth-clients', 'yes']
  ]
}

async function restarted(t: ExecutionContext, [program, ...args]: string[], cwd: string, former?: ChildProcess) {
  if (former) {
    former.kill('SIGKILL')
    await once(former, 'close')
  }
  const child = spawn(program!, args, { cwd, stdio: 'ignore' })
  t.teardown(() => child.kill('SIGKILL'))
  return child
}

for (const [scheme, commandOf] of Object.entries(STORES)) {
  test.serial(`${scheme}: certificates of clients, which are read again for each connection`, async (t) => {
    const folder = temporaryDirectory(t)
    const write = (name: string, { cert, key }: Certificate) => {
      writeFileSync(join(folder, `${name}.pem`), cert)
      writeFileSync(join(folder, `${name}.key`), key)
    }
    write('server', server)
    write('client', known)
    writeFileSync(join(folder, 'ca.pem'), authority.cert)
    const port = await freePort()
    let child = await restarted(t, commandOf(port), folder)
    const url = `${scheme}://127.0.0.1:${port}?ca=${join(folder, 'ca.pem')}`
    const own = `&cert=${join(folder, 'client.pem')}&key=${join(folder, 'client.key')}`
    let warnings = ''
    process.on('warning', ({ message }) => (warnings += message))
    const storage = await openStorage(url + own)
    t.teardown(() => storage.close())
    const lane = storage.lane('0')
    t.true(await lane.setIfAbsent('k', Buffer.from('v')))
    t.notRegex(warnings, /ServerName to an IP address/, 'that is an error from Node.js 25 on')
    const sockets = () => process.getActiveResourcesInfo().filter((kind) => kind === 'TCPSocketWrap').length
    const before = sockets()
    await t.throwsAsync(
      openStorage(url),
      { code: 'SEATA_STORE_OPEN_FAILED', message: REFUSED },
      'without a certificate'
    )
    await eventually(() => sockets() <= before, 'the end of the refused connections')
    const unknown = await t.throwsAsync(
      openStorage(`${scheme}://127.0.0.1:${port}`),
      { message: /certificate/ },
      'an unknown authority'
    )
    const told = (error: unknown) => toldOf(url, failureOf(error))
    t.regex(told(unknown), TOLD.certificate)

    write('client', stranger)
    child = await restarted(t, commandOf(port), folder, child)
    const read = () => lane.get('k').then(String, (error: Error) => error.message)
    await eventually(async () => TOLD.certificate.test(await lane.get('k').then(String, told)), 'the refusal')
    write('client', known)
    await eventually(async () => (await read()) === 'v', 'the return of the store')
    t.is(child.exitCode, null)

    await eventually(async () => (await certificateDays(storage)) === 365, 'the end of its own certificate')
    write('server', createCertificate({ name: 'store', by: authority, days: 3 }))
    // etcd reads its files for each connection, and leaves the open ones alone.
    if (scheme !== 'etcds') await restarted(t, commandOf(port), folder, child)
    await eventually(async () => (await certificateDays(storage)) === 3, 'the end of its next certificate')
  })
}
