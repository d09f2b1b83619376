// Applications get the same values, exceptions, hooks and data from two peers as from Seata's servers in db mode.
import { buildProgram } from '../drill/java-programs.ts'
import { eventually } from '../support/eventually.ts'
import { longTest } from '../support/long-test.ts'
import { connect, ServerProcess } from '../support/processes.ts'
import { startGateway, startJavaServers } from './java-servers.ts'
import { startShop } from './spring-shop.ts'

/** The methods of Shop.java, and how many items each takes in the end. */
const PATTERNS = {
  commit: 1,
  withoutBranches: 0,
  exception: 0,
  noRollbackFor: 1,
  swallowedFailure: 2,
  manualRollback: 0,
  manualRollbackAndException: 0,
  manualCommit: 1,
  foreignRollback: 0,
  requiresNew: 1,
  notSupported: 1,
  mandatory: 2,
  lockConflict: 0,
  timeout: 0,
  branchAfterTimeout: 0,
  globalLock: 1,
  globalLockConflict: 0
}

const BEGUN = 'beforeBegin, afterBegin'
const FAILED_COMMIT = `throws TransactionException < ClassCastException [${BEGUN}, beforeCommit, afterCompletion, onCommitFailure]`
const UNDONE = `throws TmTransactionException [${BEGUN}, beforeCommit, afterCompletion]`
const BEING_UNDONE = `throws TmTransactionException [${BEGUN}, beforeCommit, afterCompletion, onRollbacking]`

/** What applications see with peers instead. docs/reference/compatibility.md gives the reason for each. */
const DIFFERENCES: Readonly<Record<string, Readonly<Record<string, string>>>> = {
  '1.4.2': { foreignRollback: FAILED_COMMIT, timeout: FAILED_COMMIT },
  '1.6.1': {
    foreignRollback: `throws TimeoutException [${BEGUN}, beforeCommit, afterCompletion, onTimeoutRollback]`,
    timeout: `throws TransactionException < ClassCastException [${BEGUN}, afterCompletion]`,
    branchAfterTimeout: `throws SQLException < RmTransactionException [${BEGUN}, beforeRollback, afterCompletion, onRollbackFailure]`
  },
  '2.6.0': {
    foreignRollback: UNDONE,
    manualRollbackAndException: `throws IllegalStateException [${BEGUN}, beforeRollback, afterRollback, afterCompletion]`
  }
}

/** The same with a gateway in front of Seata's server. */
const AT_GATEWAY: typeof DIFFERENCES = {
  ...DIFFERENCES,
  '2.6.0': { foreignRollback: BEING_UNDONE }
}

/** A repeated commit would hide that the first one has failed at another peer. */
const ONE_COMMIT = ['-Dclient.tm.commitRetryCount=1']

for (const [version, differences] of Object.entries(DIFFERENCES))
  longTest(`Java ${version} behaves as with Seata's server`, async (t) => {
    t.timeout(900_000)
    const [program, seata] = await Promise.all([buildProgram(t, version, 'Shop'), startJavaServers(t, 'db', [], 1)])
    const kv = `mysql://seata:seata@127.0.0.1:${seata.storePort}/seata`
    const startPeer = () => new ServerProcess(t, ['start', '--kv', kv, '--port', '0', '--http-port', '0']).ready()

    async function observe(ports: readonly number[]): Promise<Record<string, string>> {
      const addresses = ports.map((port) => `${port === seata.port ? seata.host : '127.0.0.1'}:${port}`)
      const { java, taken } = await startShop(t, program, seata, addresses, ONE_COMMIT)
      // On a busy machine, the first call of a new JVM can run into the client's fixed timeouts.
      await java.ask('exception')
      const other = await connect(t, { port: ports[0]! })
      await other.registerTM()
      const seen: Record<string, string> = {}
      for (const [pattern, items] of Object.entries(PATTERNS)) {
        const before = await taken()
        seen[pattern] = await java.ask(pattern)
        if (pattern === 'foreignRollback') {
          await other.rollback(seen[pattern])
          seen[pattern] = await java.ask('placed')
        }
        t.is((await taken()) - before, items, `${addresses} ${pattern} ${seen[pattern]}`)
      }
      // Java 1.4 chooses a server at random for each request.
      for (let i = 0; i < 20; i++) t.is(await java.ask('manualRollback'), seen.manualRollback!)
      java.child.kill('SIGKILL')
      return seen
    }

    async function observePeers(): Promise<Record<string, string>> {
      const peers = await Promise.all([startPeer(), startPeer()])
      for (const { httpPort } of peers)
        await eventually(async () => (await fetch(`http://127.0.0.1:${httpPort}/health`)).ok)
      return observe(peers.map(({ port }) => port))
    }

    const [original, withPeers, withGateway] = await Promise.all([
      observe([seata.port]),
      observePeers(),
      startGateway(t, seata.url).then((port) => observe([port]))
    ])
    for (const [pattern, ours] of Object.entries(differences)) t.not(original[pattern], ours, pattern)
    t.deepEqual(withPeers, { ...original, ...differences })
    t.deepEqual(withGateway, { ...original, ...AT_GATEWAY[version] })
  })

const MORE_RETRIES = ['commit', 'rollback'].map((request) => `-Dclient.tm.${request}RetryCount=30`)
/** As in docs/reference/java-servers.md. Without them, at least one call in 32 throws. */
const FOR_SEVERAL_GATEWAYS = {
  '1.4.2': MORE_RETRIES,
  '1.6.1': MORE_RETRIES,
  '2.6.0': ['-Dclient.loadBalance.type=ConsistentHashLoadBalance']
}

longTest("clients find the one of two gateways before Seata's server that knows of their rollback", async (t) => {
  t.timeout(900_000)
  const seata = await startJavaServers(t, 'db', [], 1)
  const addresses = await Promise.all([1, 2].map(async () => `127.0.0.1:${await startGateway(t, seata.url)}`))
  for (const [version, settings] of Object.entries(FOR_SEVERAL_GATEWAYS)) {
    const { java, taken } = await startShop(t, await buildProgram(t, version, 'Shop'), seata, addresses, settings)
    await java.ask('exception')
    for (let i = 0; i < 200; i++) t.regex(await java.ask('manualRollback'), /^returns sold out/, version)
    t.regex(await java.ask('timeout'), /^throws/, version)
    t.is(await taken(), 0)
    java.child.kill('SIGKILL')
  }
})
