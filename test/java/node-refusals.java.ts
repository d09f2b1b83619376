// A launcher in Java calls routes that work and then refuse. It catches no failure, only a 4xx, or every failure.
import type { ExecutionContext } from 'ava'
import { KINDS, pathOf, startWallet } from '../e2e/wallet.ts'
import { findTool } from '../interop/processes.ts'
import { type AtDatabase, atTest } from '../plugin/client/at/harness.ts'
import { temporaryDirectory } from '../support/directory.ts'
import { longUnless } from '../support/long-test.ts'
import { buildJavaClient, Dialogue } from './java-client.ts'
import { startJavaServers } from './java-servers.ts'

/** The first status at which the launcher throws, if it catches nothing, a 4xx, and everything. */
const FATAL_STATUSES = [400, 500, 600]

// Each row has the route's status, what the launcher was told, and the fate of the work, for each of FATAL_STATUSES.
const WITH_VETO = {
  xa: ['409 failed, undone', '409 committed, undone', '409 committed, undone'],
  at: ['409 failed, undone', '409 failed, undone', '409 failed, undone'],
  action: ['409 failed, undone', '409 failed, undone', '409 failed, undone'],
  third: ['409 failed, undone', '409 failed, undone', '409 failed, undone']
}
/** Only the status can stop the launcher. If it ignores a 500 too, it commits what the route cannot take back. */
const WITHOUT_VETO = {
  xa: WITH_VETO.xa,
  at: ['500 failed, undone', '500 failed, undone', '500 committed, kept'],
  action: ['500 failed, undone', '500 failed, undone', '500 committed, undone'],
  third: ['500 failed, undone', '500 failed, undone', '500 committed, kept']
}

type Start = (t: ExecutionContext, database: AtDatabase) => Promise<{ port: number }> | { port: number }

const SERVERS: Record<string, [start: Start, expected: typeof WITH_VETO]> = {
  'our coordinator': [(_, database) => database, WITH_VETO],
  "Java's server": [(t) => startJavaServers(t, 'file'), WITHOUT_VETO]
}

for (const [server, [start, expected]] of Object.entries(SERVERS))
  atTest(
    `${server}: what a launcher in Java can commit after a refusal`,
    async (t, database) => {
      const [{ port }, classPath] = await Promise.all([start(t, database), buildJavaClient(temporaryDirectory(t))])
      const address = `127.0.0.1:${port}`
      const java = new Dialogue(findTool('java'), ['-XX:TieredStopAtLevel=1', '-cp', classPath, 'Partner', address])
      t.teardown(() => java.child.kill('SIGKILL'))
      const wallet = await startWallet(t, database, [address])
      const told = new Map<string, string>()
      for (const kind of KINDS) {
        t.is(await java.ask(`order ${wallet.origin}${pathOf(kind, kind, 200)} 400`), '200 committed')
        for (const fatal of FATAL_STATUSES)
          told.set(kind + fatal, await java.ask(`order ${wallet.origin}${pathOf(kind, kind + fatal, 409)} ${fatal}`))
      }
      const kept = await wallet.kept()
      const resultOf = (order: string) => `${told.get(order)}, ${kept.has(`${order}/0`) ? 'kept' : 'undone'}`
      for (const kind of KINDS) {
        t.true(kept.has(`${kind}/0`), kind)
        const results = FATAL_STATUSES.map((fatal) => resultOf(kind + fatal))
        t.deepEqual(results, expected[kind], kind)
      }
    },
    'postgres',
    longUnless(expected === WITH_VETO)
  )
