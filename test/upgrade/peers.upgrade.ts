// Three replicas of an app with the plugin are replaced under load: from a release to this version, again, and back.
import test from 'ava'
import { Replicas, THIS_VERSION } from '../e2e/replicas.ts'
import { runCommand } from '../support/command.ts'
import { longTest } from '../support/long-test.ts'
import { firstOrAll } from '../support/runs.ts'
import { type Product, SqlServer } from '../support/sql-server.ts'
import { checkout, PEERS } from './released.ts'

for (const commit of PEERS)
  for (const product of ['PostgreSQL', process.env.MYSQLD ? 'MySQL' : 'MariaDB'] as Product[])
    (product === 'PostgreSQL' ? test.serial : longTest)(
      `${product}: no order fails, and the undo logs, messages and keys of ${commit} still count`,
      async (t) => {
        const released = checkout(commit)
        const shop = new Replicas(t, await (await SqlServer.start(t, product)).createDatabase())
        await shop.migrate(released)
        const startOld = () => shop.startReplica(released, { HOLD_MESSAGES: '1' })
        const first = await startOld()
        await shop.order(first)
        const xid = await shop.hang(first)
        await shop.end('SIGKILL', first)
        await Promise.all([startOld(), startOld(), startOld()])
        for (const [round, version] of firstOrAll([THIS_VERSION, THIS_VERSION, released]).entries()) {
          await shop.deploy(version)
          if (round > 0) continue
          await shop.migrate(THIS_VERSION)
          const [peer] = shop.all
          t.is((await shop.post(peer!, 1, 'pay')).headers.get('idempotent-replayed'), 'true')
          await runCommand(['tx', 'rollback', xid, '--reason', 'test', '--yes', '--at', peer!.url])
        }
        await shop.conclude()
      }
    )
