// Logins and logouts at two peers without a cluster key, through a restart and an outage of their database.
import test from 'ava'
import { Peers } from '../../../e2e/peers.ts'
import { runCommand } from '../../../support/command.ts'
import { eventually } from '../../../support/eventually.ts'
import { ServerProcess } from '../../../support/processes.ts'
import { SqlServer } from '../../../support/sql-server.ts'
import { accessFile, bearer, TOKENS } from '../access-files.ts'
import { askLogin, askLogout, logIn, logOut, statusWith } from './cookie-login.ts'

test('a logout ends a login at both peers, and a restart or an outage ends none', async (t) => {
  const database = await SqlServer.start(t, 'PostgreSQL')
  const [kv, access] = [await database.createDatabase(), accessFile(t)]
  const peers = new Peers(t, kv, '--access', access)
  const [a, b] = [await peers.start(), await peers.start()]
  await peers.settled()
  const [ended, endedInOutage, kept] = await Promise.all([logIn(a.url), logIn(a.url), logIn(b.url)])
  const statuses = (url: string) => Promise.all([ended, endedInOutage, kept].map((one) => statusWith(url, one)))
  t.deepEqual(await logOut(b.url, ended), {})
  for (const { url } of [a, b]) t.deepEqual(await statuses(url), [401, 200, 200])

  await database.kill()
  t.deepEqual(await logOut(b.url, endedInOutage), { missed: { processes: [], store: true } })
  for (const { url } of [a, b]) t.deepEqual(await statuses(url), [401, 401, 200])

  await peers.end('SIGKILL', b)
  const flags = ['--kv', kv, '--access', access, '--port', '0', '--http-port', '0']
  const restarted = new ServerProcess(t, ['start', ...flags])
  const listening = () => [...restarted.stderr.matchAll(/HTTP listens on (http:[^"]+)/g)].map(([, url]) => url!)
  await eventually(() => /ECONNREFUSED/.test(restarted.stderr), 'the peer waits for its database')
  const url = listening().at(-1)!
  t.deepEqual(await statuses(url), [503, 503, 503])
  for (const answer of [await askLogin(url), await askLogout(url, kept)]) {
    t.is(answer.status, 503)
    t.deepEqual(answer.headers.getSetCookie(), [])
  }
  const reason = async () => ((await (await askLogin(url)).json()) as { error: string }).error
  await eventually(async () => /not ready.*the store does not answer/.test(await reason()), 'the answer says why')
  const health = await (await fetch(`${url}/health`)).text()
  t.regex(health, /the store does not answer/)
  for (const text of [health, await reason()]) t.notRegex(text, new RegExp(`postgres|:${new URL(kv).port}`))
  t.is((await fetch(`${url}/api/v1/cluster`, { headers: bearer(TOKENS.viewer) })).status, 200)
  t.regex((await runCommand(['status', '--at', url])).join(), /ECONNREFUSED/)
  const { data: authorization } = (await (await askLogin(url, 'login')).json()) as { data: string }

  await database.start()
  await eventually(async () => (await statuses(url)).join() === '401,401,200', 'the peer knows all logins')
  t.is((await fetch(`${url}/api/v1/cluster`, { headers: { authorization } })).status, 200)
})
