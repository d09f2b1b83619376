// A released peer shares logins with ours, is named by a logout that it cannot follow, and opens the store afterwards.
import test from 'ava'
import { Peers } from '../e2e/peers.ts'
import { logIn, logOut, statusWith } from '../plugin/security/access/cookie-login.ts'
import { accessFile } from '../plugin/security/access-files.ts'
import { ServerProcess } from '../support/processes.ts'
import { SqlServer } from '../support/sql-server.ts'
import { checkout, RELEASES } from './released.ts'

test('a peer of 2.0.0 works beside logouts', async (t) => {
  const kv = await (await SqlServer.start(t, 'PostgreSQL')).createDatabase()
  const flags = ['--access', accessFile(t)]
  const peers = new Peers(t, kv, ...flags)
  const start = ['start', '--kv', kv, '--port', '0', '--http-port', '0', ...flags]
  const startOld = () => peers.add(new ServerProcess(t, start, {}, undefined, checkout(RELEASES['2.0.0'])))
  const old = await startOld()
  const ofOld = await logIn(old.url)
  const ours = await peers.start()
  await peers.settled()
  const ofOurs = await logIn(ours.url)
  t.deepEqual([await statusWith(ours.url, ofOld), await statusWith(old.url, ofOurs)], [200, 200])

  const { name } = (await peers.get('/api/v1/status?local=true', old)).items[0]
  const { missed } = (await logOut(ours.url, ofOld)) as { missed: { processes: string[]; store: boolean } }
  t.true(missed.processes.includes(name))
  t.false(missed.store)
  t.is(await statusWith(ours.url, ofOld), 401)

  await peers.end('SIGTERM', old, ours)
  const again = await startOld()
  await peers.settled()
  t.is(await statusWith(again.url, ofOurs), 200)
  t.is(await statusWith((await peers.start()).url, ofOld), 401)
})
