// One peer of this version and one of the last release share a store.
import { startCarelessLauncher } from '../e2e/careless-launcher.ts'
import { Peers } from '../e2e/peers.ts'
import { pathOf, startWallet } from '../e2e/wallet.ts'
import { atTest } from '../plugin/client/at/harness.ts'
import { longUnless } from '../support/long-test.ts'
import { ServerProcess } from '../support/processes.ts'
import { checkout, LAST } from './released.ts'

for (const signal of ['SIGKILL', 'SIGTERM'] as const)
  atTest(
    `a veto holds when a peer of the last release takes over after ${signal}`,
    async (t, database) => {
      // This database does not flush its commits.
      const kv = `${await database.server.createDatabase()}?durable=no`
      const peers = new Peers(t, kv)
      const ours = await peers.start()
      const flags = ['start', '--kv', kv, '--port', '0', '--http-port', '0']
      const old = await peers.add(new ServerProcess(t, flags, {}, undefined, checkout(LAST)))
      await peers.settled()
      t.is(await peers.leader(), ours)
      // The vetoes also have to pass through the old peer.
      const servers = [`127.0.0.1:${old.port}`]
      const wallet = await startWallet(t, database, servers)
      const call = await startCarelessLauncher(t, servers)
      const kinds = ['at', 'action', 'third'] as const
      const refused = await Promise.all(kinds.map((kind) => call(wallet.origin + pathOf(kind, kind, 409))))
      const good = await call(wallet.origin + pathOf('at', 'good', 200))
      await peers.end(signal, ours)
      for (const { status, commit } of refused) t.deepEqual([status, await commit()], [409, 'rolledBack'])
      t.is(await good.commit(), 'committed')
      t.deepEqual([...(await wallet.kept())], ['good/0'])
      await peers.empty()
    },
    'postgres',
    longUnless(signal === 'SIGKILL')
  )
