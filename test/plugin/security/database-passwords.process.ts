// A coordinator that traces, audits and logs everything, with an RM whose database has a password. Only the store has it, in files of its owner.
import { once } from 'node:events'
import { chmodSync, readdirSync, readFileSync, statSync } from 'node:fs'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import test from 'ava'
import { openStorage } from '../../../tc-core/storage/open.ts'
import { lockFolder } from '../../../tc-core/storage/shared/folder-lock.ts'
import { BranchStatus, BranchType } from '../../../tc-core/wire/messages/codes.ts'
import { temporaryDirectory } from '../../support/directory.ts'
import { connect, ServerProcess } from '../../support/processes.ts'

const DATABASE = 'shop:Pw47,Pw11@tcp(db:3306)/shop'
const SHOWN = 'shop:***@tcp(db:3306)/shop'

test('spans, the audit log, the log, metrics and the API do not have the password', async (t) => {
  let spans = ''
  const collector = createServer((request, response) =>
    request.on('data', (text) => (spans += text)).on('end', () => response.end('{}'))
  )
  t.teardown(() => collector.close())
  await once(collector.listen(0, '127.0.0.1'), 'listening')
  const env = {
    OTEL_EXPORTER_OTLP_ENDPOINT: `http://127.0.0.1:${(collector.address() as AddressInfo).port}`,
    OTEL_EXPORTER_OTLP_PROTOCOL: 'http/json'
  }
  const audit = join(temporaryDirectory(t), 'audit.log')
  const args = [
    'start',
    '--port',
    '0',
    '--http-port',
    '0',
    '--kv',
    'memory:',
    '--audit-log',
    audit,
    '--log-level',
    'debug'
  ]
  const server = new ServerProcess(t, args, env)
  const { port, httpPort } = await server.ready()
  const client = await connect(t, { port })
  await client.registerTM()
  await client.registerRM(DATABASE)
  client.onBranch = () => BranchStatus.PhaseTwo_RollbackFailed_Unretryable
  const { xid } = await client.begin()
  await client.register(xid, DATABASE, BranchType.AT, 'item:1')
  await client.rollback(xid)
  const ask = async (path: string, init?: RequestInit) =>
    (await fetch(`http://127.0.0.1:${httpPort}${path}`, init)).text()
  const pages = await Promise.all(
    ['overview', `transactions/${xid}`, 'locks', 'clients'].map((path) => ask(`/api/v1/${path}`))
  )
  const body = JSON.stringify({
    action: 'release',
    row: { resource: DATABASE, table: 'item', key: '1' },
    reason: 'a test',
    confirm: xid
  })
  const released = await ask(`/api/v1/transactions/${xid}/act`, {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body
  })
  const others = [await ask('/api/v1/events'), await ask('/metrics')]
  await server.kill('SIGTERM')
  for (const text of [spans, readFileSync(audit, 'utf8'), released, ...pages]) {
    t.true(text.includes(SHOWN), text.slice(0, 500))
    t.notRegex(text, /Pw47|Pw11/)
  }
  for (const text of [server.stderr, ...others]) t.notRegex(text, /Pw47|Pw11/)
})

const modeOf = (path: string) => statSync(path).mode & 0o777

for (const engine of ['sqlite', 'lmdb']) {
  test(`${engine}: other users can read neither a new store nor one of an earlier version`, async (t) => {
    const parent = join(temporaryDirectory(t), 'parent')
    const folder = join(parent, 'data')
    const url = `${engine}:${folder}`
    const files = () => readdirSync(folder).map((name) => join(folder, name))
    const created = await openStorage(url)
    await created.lane('0').setIfAbsent('key', Buffer.from(DATABASE))
    lockFolder(url)()
    t.deepEqual([parent, folder].map(modeOf), [0o777 & ~process.umask(), 0o700])
    t.deepEqual(new Set(files().map(modeOf)), new Set([0o600]))
    await created.close()
    const data = files().filter((file) => !file.endsWith('workers.lock'))
    for (const file of data) chmodSync(file, 0o644)
    const opened = await openStorage(url)
    t.deepEqual(new Set(data.map(modeOf)), new Set([0o640]))
    await opened.close()
  })
}
