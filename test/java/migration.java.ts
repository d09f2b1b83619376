// Runs every command of docs/guides/java/migration.md in its order, with real Java servers in each mode and a real etcd, while transactions go on.
import { execFile } from 'node:child_process'
import { join } from 'node:path'
import test, { type ExecutionContext } from 'ava'
import { commandsOf } from '../docs/markdown.ts'
import { Judge } from '../e2e/judge.ts'
import { Load } from '../e2e/load.ts'
import { EtcdServers } from '../kv/etcd.ts'
import { temporaryDirectory } from '../support/directory.ts'
import { eventually } from '../support/eventually.ts'
import { longTest } from '../support/long-test.ts'
import { freePort } from '../support/ports.ts'
import { connect, ServerProcess } from '../support/processes.ts'
import { type JavaServers, type Mode, startJavaServers } from './java-servers.ts'
import { findsRowHolders } from './row-holders.ts'

const ROOT = join(import.meta.dirname, '../..')
const CALLERS = 2
/** Transactions of each gateway between two commands. */
const TRANSACTIONS = 40
const GROUPS = ['order_tx_group', 'payment_tx_group']
const PAGE = commandsOf('docs/guides/java/migration.md')
const SHORT_WAY = PAGE.filter((command) => command.includes('java:db:'))
const LONG_WAY = PAGE.slice(SHORT_WAY.length)
/** Seata's default. On a busy machine, transactions would run into a short one (ms). */
const TIMEOUT_MS = 60_000
/** With the default of one second, a busy machine makes a Raft group change its leader, which rolls back all open transactions. */
const STEADY_LEADER = '-Dseata.server.raft.election-timeout-ms=10000'
/** A move has limits on real time. If it runs into one, the command says so and is given again, as an operator would do. */
const TOO_SLOW =
  /Nothing has changed|took too long|the store does not answer|no transaction can begin at \S+ now|no answer within \d+ ms/
/** Only ends a test that would otherwise hang (ms). Java servers leave some work for 130 s. */
const MOVE_MS = 300_000

/** What the page says to do if one machine is enough. */
function withSingleProcess(t: ExecutionContext, all: readonly string[]): string[] {
  const start = `start --kv sqlite:${temporaryDirectory(t)}`
  return all
    .filter((command) => !/^fastify-seata (node|gateway --name g2)/.test(command))
    .map((command) => command.replace(/gateway --name g1 --nodes \S+/, start))
}

/** The commands with a store and ports of this machine. */
async function withCluster(t: ExecutionContext, all: readonly string[]): Promise<string[]> {
  const etcd = await EtcdServers.start(1)
  t.teardown(() => etcd.stop())
  const link = await freePort()
  return all.map((command) => command.replace('etcd://10.0.0.1:2379', etcd.url).replaceAll(':9091', `:${link}`))
}

/** Resolves with the output. Rejects if the command fails. */
function run(command: string): Promise<string> {
  const cli = `"${process.execPath}" "${join(ROOT, 'plugin/cli.ts')}"`
  return new Promise((resolve, reject) => {
    execFile('sh', ['-c', command.replace(/^fastify-seata/, cli)], (error, stdout, stderr) =>
      error ? reject(new Error(`${command}: ${stdout}${stderr}`)) : resolve(stdout)
    )
  })
}

interface Gateway {
  readonly host: string
  readonly port: number
  readonly httpPort: number
}

class Migration {
  readonly #t: ExecutionContext
  readonly #java: JavaServers
  readonly #judge = new Judge()
  readonly #gateways: Gateway[] = []
  readonly #loads: Load[] = []
  readonly #running: Promise<void>[] = []
  #output = ''

  constructor(t: ExecutionContext, java: JavaServers) {
    this.#t = t
    this.#java = java
  }

  async follow(page: readonly string[]): Promise<void> {
    for (const written of page) {
      const command = written
        .replace('sport = :8091', `sport = :${this.#java.port}`)
        .replace(/java:\w+:\/\/seata:seata@10\.\S+/, this.#java.url)
        .replace(/java:\w+:\/\/10\.\S+/, this.#java.url.replace('seata:seata@', ''))
        // As much time as possible, for a busy machine.
        .replace(' --to ', ' --within 15 --to ')
        .replace(':7091', `:${this.#gateways[0]?.httpPort}`)
        .replaceAll('10.0.0.', '127.0.0.')
      if (/^fastify-seata (node|gateway|start)/.test(command)) await this.#start(command)
      else await this.#run(command)
    }
    await this.#stopJava()
    await this.#judgeAll(page)
  }

  async #start(command: string): Promise<void> {
    const isNode = command.startsWith('fastify-seata node')
    const ports = ['--http-port', '0', ...(isNode ? [] : ['--port', '0'])]
    const process = new ServerProcess(this.#t, [...command.split(' ').slice(1), ...ports, '--log-level', 'warn'])
    if (isNode) return void (await process.line(/fastify-seata \S+: /))
    const gateway = { host: /--host (\S+)/.exec(command)![1]!, ...(await process.ready()) }
    this.#gateways.push(gateway)
    await eventually(async () => (await this.#get(gateway, '/health')).ok, 'the start of the gateway')
  }

  #get({ host, httpPort }: Gateway, path: string): Promise<Response> {
    return fetch(`http://${host}:${httpPort}${path}`)
  }

  #startLoads(): void {
    for (const [i, group] of GROUPS.entries()) {
      const { host, port } = this.#gateways[i % this.#gateways.length]!
      const load = Object.assign(new Load(port, this.#judge, i), { host, group, timeout: TIMEOUT_MS })
      this.#t.teardown(() => load.kill())
      this.#loads.push(load)
      this.#running.push(load.run(CALLERS))
    }
  }

  /** Resolves with the XIDs of the transactions that have begun meanwhile. */
  async #more(): Promise<string[]> {
    const before = this.#judge.transactions.size
    await Promise.all(this.#loads.map((load) => load.more(TRANSACTIONS)))
    return [...this.#judge.transactions.keys()].slice(before)
  }

  #isJava(xid: string): boolean {
    return xid.startsWith(`${this.#java.host}:`)
  }

  async #run(command: string): Promise<void> {
    if (this.#loads.length === 0) this.#startLoads()
    await this.#more()
    const output = await this.#untilInTime(command)
    this.#t.log(`${command}\n${output}`)
    this.#output += output
    const [, to] = /--to (\S+)/.exec(command) ?? []
    if (to === undefined || command.includes('--dry-run')) return
    const misplaced = (await this.#more()).filter((xid) => this.#isJava(xid) === (to === 'nodes'))
    this.#t.deepEqual(misplaced, [], `transactions that did not begin at ${to}`)
  }

  async #untilInTime(command: string): Promise<string> {
    let output: string | undefined
    const attempt = async () => {
      try {
        output = await run(command)
      } catch (error) {
        const { message } = error as Error
        if (!TOO_SLOW.test(message)) throw error
        this.#t.log(message)
      }
      return output !== undefined
    }
    await eventually(attempt, command, MOVE_MS)
    return output!
  }

  /** What would have asked the Java servers works without them. */
  async #stopJava(): Promise<void> {
    const t = this.#t
    for (const { process } of this.#java.members) process.kill('SIGKILL')
    await this.#more()
    for (const gateway of this.#gateways) {
      // On a busy machine, one of our fragments may be between two leaders.
      const health = await this.#get(gateway, '/health')
      const said = await health.text()
      t.true(health.ok || (said.includes('it has no leader') && !said.includes('java:')), said)
      const client = await connect(t, { ...gateway, group: 'never_seen_before', timeoutMs: TIMEOUT_MS })
      await client.registerTM()
      await client.registerRM('jdbc:other')
      const { xid } = await client.begin()
      t.like(await client.commit(xid), { resultCode: 1, globalStatus: 9 })
      t.like(await client.status('10.1.1.1:8091:1'), { resultCode: 1, globalStatus: 15 })
      const query = { type: 21, xid: '', branchType: 0, resourceId: 'jdbc:other', lockKey: 't:1', applicationData: '' }
      t.like(await client.request(query), { resultCode: 1, lockable: true })
    }
  }

  async #judgeAll(page: readonly string[]): Promise<void> {
    const t = this.#t
    for (const load of this.#loads) load.stop()
    await Promise.all(this.#running)
    const branches = [...this.#judge.transactions.values()].flatMap(({ branches }) => [...branches.values()])
    await eventually(() => branches.every(({ calls }) => calls.length > 0), 'the end of every branch')
    // Java servers sometimes give a row to two of their own transactions. A move that misses one shows as a row shared with ours.
    const isFaultOfJava = (finding: string) =>
      /was granted to (\S+) while (\S+) had it/
        .exec(finding)
        ?.slice(1)
        .every((xid) => this.#isJava(xid))
    t.deepEqual(
      this.#judge.verdict().filter((finding) => !isFaultOfJava(finding)),
      []
    )
    t.deepEqual(
      this.#loads.map(({ lost }) => lost),
      [0, 0],
      'requests that failed'
    )
    const moves = page.filter((command) => / move (?!.*--dry-run)/.test(command))
    if (moves.some((command) => command.includes('order_tx_group')))
      t.regex(this.#output, /^payment_tx_group moves too: it locks rows of jdbc:db, as order_tx_group does$/m)
    t.is(this.#output.match(/^(moved to|all of them are at) /gm)?.length, moves.length)
    t.log(`${this.#judge.transactions.size} transactions`)
    for (const load of this.#loads) await load.close()
  }
}

for (const mode of ['file', 'db', 'redis', 'raft'] satisfies Mode[]) {
  longTest(
    `${mode}, migration: to our cluster, back and for good, without a failed request or a missed row`,
    async (t) => {
      const [java, page] = await Promise.all([startJavaServers(t, mode, [STEADY_LEADER]), withCluster(t, LONG_WAY)])
      await findsRowHolders(t, java)
      await new Migration(t, java).follow(page)
    }
  )
}

test('file, migration: a single process serves through all steps', async (t) => {
  await new Migration(t, await startJavaServers(t, 'file')).follow(withSingleProcess(t, LONG_WAY))
})

longTest('db, migration: the short way to two peers on the same database', async (t) => {
  const java = await startJavaServers(t, 'db')
  const kv = `mysql://root@127.0.0.1:${java.storePort}/seata`
  await new Migration(t, java).follow(SHORT_WAY.map((command) => command.replace(/mysql:\S+/, kv)))
})
