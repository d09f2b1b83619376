// The shop's Python service, which checks signatures with the library `standardwebhooks`, behind gateways that are real processes.

import { execFileSync, spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync } from 'node:fs'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import { buffer } from 'node:stream/consumers'
import test, { type ExecutionContext } from 'ava'
import { createToken, hashToken } from '../../../plugin/security/access/tokens.ts'
import { temporaryDirectory } from '../../support/directory.ts'
import { eventually } from '../../support/eventually.ts'
import { longTest } from '../../support/long-test.ts'
import { ServerProcess } from '../../support/processes.ts'
import { accessFile, bearer } from '../security/access-files.ts'
import { newSecret, participantsFile, replaceFile, serviceAt } from './services.ts'

const SHOP = join(import.meta.dirname, '../../../examples/shop')
const PYTHONPATH = join(import.meta.dirname, '../../../node_modules/.cache/standardwebhooks')
const TOKEN = createToken()
const SECRET = newSecret()
const PORTS = ['--port', '0', '--http-port', '0']

test.before(() => {
  if (existsSync(join(PYTHONPATH, 'standardwebhooks'))) return
  execFileSync(
    'python3',
    ['-m', 'pip', 'install', '--quiet', '--target', PYTHONPATH, '-r', join(SHOP, 'requirements.txt')],
    { stdio: 'pipe' }
  )
})

/** Resolves with its port. */
async function startShipping(t: ExecutionContext, gateway: number): Promise<number> {
  const DATA = join(temporaryDirectory(t), 'shipping.db')
  const own = { PYTHONPATH, DATA, PORT: '0', WEBHOOK_SECRET: SECRET, TRANSACTIONS_TOKEN: TOKEN }
  const env = { ...process.env, ...own, TRANSACTIONS_URL: `http://127.0.0.1:${gateway}` }
  const child = spawn('python3', [join(SHOP, 'shipping.py')], { env, stdio: ['ignore', 'pipe', 'inherit'] })
  t.teardown(() => child.kill('SIGKILL'))
  const [line] = await Promise.race([once(child.stdout, 'data'), once(child, 'exit')])
  return Number(/listening on (\d+)/.exec(String(line))![1])
}

/** Stands between the gateways and the service. It notes the service's answers, and can withhold the next one. */
async function startRelay(t: ExecutionContext) {
  const relay = { url: '', target: 0, statuses: [] as number[], withholdsNext: false }
  const server = createServer(async (request, response) => {
    const headers = Object.entries(request.headers).filter(([name]) => name.startsWith('webhook-')) as [
      string,
      string
    ][]
    const answer = await fetch(`http://127.0.0.1:${relay.target}/callback`, {
      method: 'POST',
      headers,
      body: await buffer(request)
    })
    await answer.arrayBuffer()
    relay.statuses.push(answer.status)
    if (!relay.withholdsNext) response.writeHead(answer.status).end()
    relay.withholdsNext = false
  })
  t.teardown(() => server.close().closeAllConnections())
  await once(server.listen(0, '127.0.0.1'), 'listening')
  return Object.assign(relay, { url: `http://127.0.0.1:${(server.address() as AddressInfo).port}` })
}

async function prepare(t: ExecutionContext) {
  const relay = await startRelay(t)
  const file = participantsFile(t, { shipping: { url: relay.url, secrets: [SECRET] } })
  const access = accessFile(t, { tokens: [{ name: 'shipping', role: 'service', hash: hashToken(TOKEN) }] })
  const ship = async (xid: string, order: string) =>
    (await serviceAt(relay.target, { TX_XID: xid }).request('POST', '/shipments', { order, address: '北京' })).status
  const shipments = async () => (await fetch(`http://127.0.0.1:${relay.target}/shipments`)).json()
  return { relay, file, ship, shipments, args: [...PORTS, '--participants', file, '--access', access] }
}

test.serial('with workers: commits, rollbacks, calls in the wrong order, and a changed key', async (t) => {
  const { relay, file, ship, shipments, args } = await prepare(t)
  const coordinator = new ServerProcess(t, ['start', ...args, '--kv', 'memory:', '--workers', '2'])
  const { httpPort } = await coordinator.ready()
  relay.target = await startShipping(t, httpPort)
  const service = serviceAt(httpPort, bearer(TOKEN))
  const settled = (xid: string) => eventually(async () => (await service.status(xid)).settled, 'phase two')
  const order = async (name: string, decision: 'commit' | 'rollback') => {
    const xid = await service.begin()
    t.is(await ship(xid, name), 201)
    t.is((await service[decision](xid)).status, 200)
    return xid
  }

  const xids = await Promise.all([order('茶', 'commit'), order('b', 'rollback')])
  await Promise.all(xids.map(settled))
  t.is(await ship(xids[1], 'late'), 409)
  const [empty, unprepared] = [await service.begin(), await service.begin()]
  for (const xid of [empty, unprepared]) await service.register(xid, { participant: 'shipping' })
  await service.rollback(empty)
  await settled(empty)
  t.deepEqual(relay.statuses.splice(0), [200, 200, 200])

  // Each of the two gateways logs that it has read the file.
  let changes = 0
  const useSecrets = async (secrets: string[]) => {
    replaceFile(file, { shipping: { url: relay.url, secrets } })
    changes += 2
    await eventually(() => coordinator.stderr.split('files have changed').length > changes, 'the change')
  }
  const unknown = newSecret()
  await useSecrets([unknown])
  const refused = await order('c', 'commit')
  await eventually(() => relay.statuses.includes(401), 'the refusal')
  t.like(await service.status(refused), { outcome: 'committed', settled: false })
  await useSecrets([unknown, SECRET])
  await settled(refused)
  t.deepEqual(
    await shipments(),
    ['茶', 'c'].map((name) => ({ order: name, state: 'shipped' }))
  )

  t.like(await service.commit(unprepared), { outcome: 'committed', settled: false })
  await eventually(() => relay.statuses.includes(202), 'the answer to a commit without a prepare')
  for (const secret of [SECRET, unknown, TOKEN]) t.false(coordinator.stderr.includes(secret.slice(6)))
  t.is((await coordinator.kill('SIGTERM')).code, 0)
})

longTest('when a gateway is killed during a callback, another one repeats it and tells the outcome', async (t) => {
  const { relay, ship, shipments, args } = await prepare(t)
  const env = { SEATA_CLUSTER_KEY: createToken() }
  const node = new ServerProcess(t, ['node', '--kv', 'memory:', '--link', '127.0.0.1:0', '--http-port', '0'], env)
  const [, link] = await node.line(/links on (\S+),/)
  const startGateway = () => new ServerProcess(t, ['gateway', ...args, '--nodes', link!], env)
  const first = startGateway()
  const { httpPort } = await first.ready()
  relay.target = await startShipping(t, httpPort)
  const service = serviceAt(httpPort, bearer(TOKEN))
  await eventually(async () => (await fetch(`http://127.0.0.1:${httpPort}/health`)).ok, 'a leader')
  const xid = await service.begin()
  t.is(await ship(xid, 'a'), 201)

  relay.withholdsNext = true
  const lost = t.throwsAsync(service.commit(xid))
  await eventually(() => relay.statuses.length === 1, 'the callback')
  await first.kill('SIGKILL')
  await lost
  const other = serviceAt((await startGateway().ready()).httpPort, bearer(TOKEN))
  await eventually(async () => (await other.status(xid)).settled, 'the second callback')
  t.like(await other.commit(xid), { status: 200, outcome: 'committed', settled: true })
  t.deepEqual(relay.statuses, [200, 200])
  t.deepEqual(await shipments(), [{ order: 'a', state: 'shipped' }])

  await node.kill('SIGKILL')
  t.like(await other.commit(xid), { status: 504, code: 'SEATA_OUTCOME_UNKNOWN', outcome: 'unknown' })
})
