// On loopback, only root and the server's user need no credential. Linux tells who is at the other end.
import { execFile } from 'node:child_process'
import { once } from 'node:events'
import { type AddressInfo, connect, createServer, type Socket } from 'node:net'
import { promisify } from 'node:util'
import test, { type ExecutionContext } from 'ava'
import { ownerIn, ownerOf } from '../../../../plugin/security/access/socket-owner.ts'
import { startApp } from '../../../support/app.ts'
import { runCommand } from '../../../support/command.ts'
import { linuxTest } from '../../../support/linux-test.ts'
import { skipUnless } from '../../../support/skip.ts'

const ENDS = { localAddress: '127.0.0.1', localPort: 0x1bb3, remoteAddress: '127.0.0.1', remotePort: 0x9000 }
const row = (local: string, remote: string, user: number, { state = '01', inode = 5 } = {}) =>
  `  0: ${local} ${remote} ${state} 00000000:00000000 00:00000000 00000000 ${user} 0 ${inode} 1\n`
const [SERVER, CALLER] = ['0100007F:1BB3', '0100007F:9000']
const LISTENER = row(SERVER, '00000000:0000', 1000, { state: '0A' })
const ACCEPTED = LISTENER + row(SERVER, CALLER, 1000)
const mapped = (end: string) => `0000000000000000FFFF0000${end}`

test('the owner is that of the socket with exactly these addresses, in either family', (t) => {
  const ownerWith = (rows: string) => ownerIn(rows, ENDS, 1000)
  t.deepEqual(
    [0, 1000, 33].map((user) => ownerWith(ACCEPTED + row(CALLER, SERVER, user))),
    ['trusted', 'trusted', 'other']
  )
  t.is(ownerWith(ACCEPTED + row(mapped(CALLER), mapped(SERVER), 33)), 'other')
  t.is(ownerWith(ACCEPTED + row('0200007F:9000', SERVER, 0) + row(CALLER, SERVER, 33)), 'other')
  t.is(ownerWith(ACCEPTED + row(CALLER, SERVER, 0, { state: '05', inode: 0 })), 'closed')
  t.deepEqual([ACCEPTED, ''].map(ownerWith), ['unlisted', 'unlisted'])
})

async function connection(t: ExecutionContext, host: string) {
  const server = createServer({ allowHalfOpen: true, pauseOnConnect: true }).listen(0, host)
  await once(server, 'listening')
  const caller = connect((server.address() as AddressInfo).port, host)
  const [[accepted]] = (await Promise.all([once(server, 'connection'), once(caller, 'connect')])) as [[Socket], unknown]
  t.teardown(() => {
    for (const socket of [caller, accepted]) socket.destroy()
    server.close()
  })
  return { caller, accepted }
}

linuxTest('an open or half-closed socket has its owner, and a closed or reset one has none', async (t) => {
  const owners = []
  for (const end of [null, 'end', 'destroy', 'resetAndDestroy'] as const) {
    const { caller, accepted } = await connection(t, '127.0.0.1')
    // Node.js remembers the address once a log line has asked for it.
    t.truthy(accepted.remotePort)
    if (end) await once(caller[end](), end === 'end' ? 'finish' : 'close')
    owners.push(await ownerOf(accepted))
  }
  t.deepEqual(owners, ['trusted', 'trusted', 'closed', 'closed'])
})

const asRoot = skipUnless(process.platform === 'linux' && process.getuid!() === 0, 'needs root on Linux')

asRoot('another user needs a credential on both ports, except for probes, discovery and what is open', async (t) => {
  const { app, port } = await startApp(t, { routesAddress: '127.0.0.1:0' })
  const { app: opened } = await startApp(t, { routesAddress: '127.0.0.1:0', open: 'metrics' })
  const { routesUrl } = app.seata
  const curl = async (...args: string[]) =>
    (await promisify(execFile)('curl', ['-s', '--noproxy', '*', ...args], { uid: 65_534, gid: 65_534 })).stdout
  const status = (url: string, ...more: string[]) => curl('-o', '/dev/null', '-w', '%{http_code}', url, ...more)
  for (const at of [routesUrl, `http://127.0.0.1:${port}`]) {
    const paths = ['/api/v1/transactions', '/metrics', '/health', '/metadata/v1/cluster?group=default', '/ui/']
    t.deepEqual(await Promise.all(paths.map((path) => status(at + path))), ['401', '401', '200', '200', '200'], at)
    t.is((await fetch(`${at}/api/v1/transactions`)).status, 200)
  }
  t.is(await status(`${opened.seata.routesUrl}/metrics`), '200')
  const [link] = await runCommand(['console', '--at', routesUrl])
  const login = await curl(
    '-i',
    `${routesUrl}/api/v1/auth/link`,
    '--json',
    JSON.stringify({ ticket: link!.split('ticket=')[1] })
  )
  t.is(await status(`${routesUrl}/api/v1/transactions`, '-b', /set-cookie: ([^;]+)/i.exec(login)![1]!), '200')
})
