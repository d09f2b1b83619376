// What a released version stored opens completely: live and ended transactions, row locks, and phase two that is not done.
// For every change, data-sets.upgrade.ts opens stored copies of such data.

import type { ExecutionContext } from 'ava'
import { EtcdServers } from '../kv/etcd.ts'
import { RedisServer } from '../kv/redis-server.ts'
import { temporaryDirectory } from '../support/directory.ts'
import { longTest } from '../support/long-test.ts'
import { ServerProcess } from '../support/processes.ts'
import { SqlServer } from '../support/sql-server.ts'
import { countsAt, expectAll, fill } from './contents.ts'
import { checkout, STORED, storedSince, WITH_SQL } from './released.ts'

/** Enough for several snapshots with what is live in them, and for records after the last one. */
const ENDED = 300

type Store = (t: ExecutionContext) => Promise<string> | string

const STORES: Readonly<Record<string, Store>> = {
  sqlite: (t) => `sqlite:${temporaryDirectory(t)}`,
  lmdb: (t) => `lmdb:${temporaryDirectory(t)}`,
  redis: async (t) => {
    const server = await RedisServer.start()
    t.teardown(() => server.end())
    return `redis://127.0.0.1:${server.port}`
  },
  postgres: async (t) => (await SqlServer.start(t, 'PostgreSQL')).createDatabase(),
  mysql: async (t) => (await SqlServer.start(t, 'MariaDB')).createDatabase(),
  etcd: async (t) => {
    const servers = await EtcdServers.start(1)
    t.teardown(() => servers.stop())
    return servers.url
  }
}

for (const commit of STORED) {
  for (const [name, open] of Object.entries(STORES)) {
    if (/postgres|mysql/.test(name) && !WITH_SQL.includes(commit)) continue
    longTest(`what ${commit} stored in ${name} opens completely`, async (t) => {
      // Small snapshots, so that the data is spread over snapshots and records.
      const small = ['--snapshot-records', '200', '--log-level', 'warn']
      const args = ['start', '--port', '0', '--http-port', '0', '--kv', await open(t), ...small]
      if (WITH_SQL.includes(commit)) args.push('--peers=false')
      const old = new ServerProcess(t, args, {}, undefined, checkout(commit))
      const there = await old.ready()
      const hasVetoes = storedSince('2.0.0').some(([, since]) => since === commit)
      const contents = await fill(t, there.port, () => countsAt(there.httpPort), { many: ENDED, hasVetoes })
      await old.kill('SIGKILL')
      const here = await new ServerProcess(t, args).ready()
      await expectAll(t, here.port, contents, () => countsAt(here.httpPort))
    })
  }
}
