// Logins in a real cluster: a node, two gateways, and the commands of operators.

import test from 'ava'
import { Cluster } from '../../../e2e/cluster.ts'
import { runCommand } from '../../../support/command.ts'
import { eventually } from '../../../support/eventually.ts'
import { accessFile, bearer, PASSWORD, TOKENS } from '../access-files.ts'
import { logIn, logOut } from './cookie-login.ts'

interface ClusterAnswer {
  readonly ok: boolean
  readonly members: readonly { readonly name: string; readonly version: string | null }[]
}

test('a login and a logout count in the whole cluster, and its processes still reach each other', async (t) => {
  const env = { SEATA_CLUSTER_KEY: 'only we know this key of the cluster', SEATA_ACCESS: accessFile(t) }
  const cluster = new Cluster(t, undefined, ['--fragments', '2'], env)
  const nodes = [await cluster.node('n1'), await cluster.node('n2')]
  const gateways = [await cluster.gateway(), await cluster.gateway()]
  const ports = [...nodes, ...gateways].map(({ httpPort }) => httpPort)
  const ask = (port: number, path: string, init: RequestInit = {}) => fetch(`http://127.0.0.1:${port}${path}`, init)
  const [first, second] = gateways.map(({ httpPort }) => httpPort) as [number, number]

  // Gateways ask nodes, and each other, with the key.
  const viewer = { headers: bearer(TOKENS.viewer) }
  await eventually(async () => {
    const { ok, members } = (await (await ask(first, '/api/v1/cluster', viewer)).json()) as ClusterAnswer
    return ok && members.length === 2 && members.every(({ version }) => version !== null)
  }, 'the gateway knows both nodes')
  const clients = (await (await ask(first, '/api/v1/clients', viewer)).json()) as { unavailable: string[] }
  t.deepEqual(clients.unavailable, [])

  const login = await ask(second, '/api/v1/auth/login', {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify({ username: 'vera', password: PASSWORD })
  })
  const { data: authorization } = (await login.json()) as { data: string }
  for (const port of ports) {
    t.is((await ask(port, '/health/detail')).status, 401)
    t.is((await ask(port, '/health/detail', { headers: { authorization } })).status, 200)
  }
  const [ended, kept] = [await logIn(`http://127.0.0.1:${first}`), await logIn(`http://127.0.0.1:${first}`)]
  t.deepEqual(await logOut(`http://127.0.0.1:${second}`, ended), {})
  // A gateway that starts later learns it from the nodes.
  for (const port of [...ports, (await cluster.gateway()).httpPort]) {
    const statusWith = async (cookie: string) => (await ask(port, '/health/detail', { headers: { cookie } })).status
    await eventually(async () => (await statusWith(kept)) === 200, 'the process is ready')
    t.is(await statusWith(ended), 401)
  }
  const drain = '/nodes/n1/members/n2/drain'
  t.is((await ask(first, drain, { method: 'POST' })).status, 401)
  t.is((await ask(first, drain, { method: 'POST', headers: { authorization } })).status, 403)
  t.is((await ask(first, '/nodes/n1/health')).status, 200)
  t.is((await ask(first, '/nodes/n1/health/detail')).status, 401)

  // Through a gateway, and at a node itself.
  const run = (port: number, SEATA_TOKEN: string, name: string) =>
    runCommand(['drain', name, '--at', `127.0.0.1:${port}`], { SEATA_TOKEN, SUDO_USER: 'somebody else' })
  await t.throwsAsync(run(first, TOKENS.operator, 'n2'), {
    message: /needs the role admin, and operator-tool is operator/
  })
  await t.throwsAsync(run(first, 'a guess', 'n2'), { message: /set SEATA_TOKEN/ })
  t.regex((await run(first, TOKENS.admin, 'n2')).join(), /n2 is drained/)
  await runCommand(['promote', 'n2', '--at', `127.0.0.1:${nodes[0]!.httpPort}`], { SEATA_TOKEN: TOKENS.admin })
  const events = await ask(second, '/api/v1/events', viewer)
  const { items } = (await events.json()) as { items: { kind: string; event: string; by: string }[] }
  const by = items.filter(({ event }) => event === 'draining' || event === 'member').map((event) => event.by)
  t.deepEqual(new Set(by.filter((name) => name !== '')), new Set(['admin-tool']))
})
