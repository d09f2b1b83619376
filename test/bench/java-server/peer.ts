// Starts the peer: Apache Seata's own Java server 2.0.0 in file, raft, redis or db mode. Its jars come from Maven once and stay in the
// user's cache.

import { type ChildProcess, spawn, spawnSync } from 'node:child_process'
import { closeSync, existsSync, mkdirSync, openSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { connect } from 'node:net'
import { homedir } from 'node:os'
import { join } from 'node:path'
import { freePort } from '../../support/ports.ts'
import type { Installed } from './installed.ts'

export interface PeerOptions {
  /** Another server than 2.0.0. */
  readonly installed?: Installed | undefined
  /** Where it keeps its store, logs and configuration. */
  readonly dir: string
  /** WARN is the peer at its best, see `tuning`; INFO is the peer as shipped. */
  readonly logLevel: 'INFO' | 'WARN'
  /** JVM heap, least and most. */
  readonly heap: string
  /** Where it keeps transactions: in a file, in a raft group of three servers, in a redis-server, or in a MariaDB. */
  readonly mode: 'file' | 'raft' | 'redis' | 'db'
  /** How many servers share a database; default 1. */
  readonly servers?: number
  /** When a file store flushes to disk; async is Seata's default. */
  readonly flush: 'async' | 'sync'
  /** Further options of the JVM, Seata's own as -Dseata.<key>=<value>. */
  readonly jvm: readonly string[]
}

export interface PeerMember {
  readonly port: number
  readonly httpPort: number
  readonly process: ChildProcess
}

/** The address is that of the server that serves: the only one, the leader, or any. */
export interface Peer {
  readonly host: string
  readonly port: number
  /** All its servers. */
  readonly members: readonly PeerMember[]
}

/** Java or Maven is not there: a reason to go on without the peer. */
export class NoPeer extends Error {}

/** The server refuses 127.0.0.1 as its own address, and binds every address whatever it is told. */
const HOST = '127.0.0.2'
/** Only ends a start that would otherwise hang (ms). A raft group takes more than a minute for its first leader. */
const START_MS = 300_000
/** As by default, the port of the console is this far below the Seata port. */
const HTTP_BELOW = 1_000
const SERVERS = { file: 1, redis: 1, db: 1, raft: 3 }
const ADD_OPENS = ['java.lang', 'java.lang.invoke', 'sun.security.action', 'java.util'].flatMap((name) => [
  '--add-opens',
  `java.base/${name}=ALL-UNNAMED`
])

/** First line of a tool's version, or null when it cannot be run. */
function version(command: string, flag: string): string | null {
  const run = spawnSync(command, [flag], { encoding: 'utf8' })
  return run.status === 0 ? `${run.stdout}${run.stderr}`.trim().split('\n')[0]! : null
}

export function javaVersion(): string | null {
  return version('java', '-version')
}

/** At WARN the peer is also spared Netty's leak detection; at INFO it runs as it is shipped. */
function tuning(logLevel: PeerOptions['logLevel']): string[] {
  return logLevel === 'WARN' ? ['-Dio.netty.leakDetection.level=disabled'] : []
}

/** The folder of the server's jars, fetched when it is not there. */
export function jars(): string {
  const cache = process.env.XDG_CACHE_HOME || join(homedir(), '.cache')
  const dir = join(cache, 'fastify-seata', 'seata-server-2.0.0')
  if (existsSync(dir)) return dir
  if (!version('mvn', '--version')) throw new NoPeer('Maven (mvn) is not installed, and fetches the jars of the peer')
  console.error('fetching the jars of the Java server, once; this takes some minutes')
  const partial = `${dir}.partial`
  rmSync(partial, { recursive: true, force: true })
  const goal = ['dependency:copy-dependencies', `-DoutputDirectory=${partial}`, '-DincludeScope=runtime']
  const pom = join(import.meta.dirname, 'pom.xml')
  const run = spawnSync('mvn', ['-B', '-q', '-f', pom, ...goal], { stdio: ['ignore', 2, 2] })
  if (run.status !== 0) throw new NoPeer('Maven could not fetch the jars of the peer')
  renameSync(partial, dir)
  return dir
}

/** One server's ports, and what of its configuration is its mode's. */
interface Member {
  readonly port: number
  readonly httpPort: number
  readonly dir: string
  readonly store: string
  readonly jvm: readonly string[]
}

function configuration(o: PeerOptions, { dir, httpPort, store }: Member): string {
  return `server: {port: ${httpPort}}
spring: {application: {name: seata-server}${o.installed?.hasOnePort ? ', main: {web-application-type: none}' : ''}}
logging: {file: {path: ${dir}/logs}, level: {root: ${o.logLevel}}}
console: {user: {username: seata, password: seata}}
seata:
  config: {type: file}
  registry: {type: file}
  security: {secretKey: ${'bench'.repeat(12)}, tokenValidityInMilliseconds: 1800000, ignore: {urls: "/,/api/v1/auth/login,/metadata/v1/**"}}
${store}
`
}

const REDIS = 'mode: single, type: lua, database: 0, min-conn: 10, max-conn: 100, max-total: 100, query-limit: 1000'

/** The tables are in tables.sql. */
const DATABASE =
  'datasource: hikari, db-type: mysql, driver-class-name: com.mysql.jdbc.Driver, user: seata, password: seata, min-conn: 5, max-conn: 30, global-table: global_table, branch-table: branch_table, lock-table: lock_table, distributed-lock-table: distributed_lock, query-limit: 1000, max-wait: 5000'

async function members(o: PeerOptions, storePort: number | undefined): Promise<Member[]> {
  const count = o.servers ?? SERVERS[o.mode]
  const ports = await freePorts(count * 2)
  const rafts = ports.slice(count)
  const addresses = rafts.map((port) => `${HOST}:${port}`).join(',')
  const raft = `group: default, server-addr: "${addresses}", snapshot-interval: 600, election-timeout-ms: 1000, sync: true`
  return Array.from({ length: count }, (_, i) => {
    const dir = join(o.dir, String(i))
    const stores = {
      file: `  store: {mode: file, file: {dir: ${dir}/store, flush-disk-mode: ${o.flush}}}`,
      raft: `  server: {raft: {${raft}}}
  store: {mode: raft, session: {mode: raft}, lock: {mode: raft}, file: {dir: ${dir}/store}}`,
      redis: `  store: {mode: redis, redis: {${REDIS}, single: {host: 127.0.0.1, port: ${storePort}}}}`,
      db: `  server: {session: {enable-branch-async-remove: false}}
  store: {mode: db, session: {mode: db}, lock: {mode: db}, db: {${DATABASE}, url: "jdbc:mysql://127.0.0.1:${storePort}/seata?useSSL=false&rewriteBatchedStatements=true"}}`
    }
    const jvm = o.mode === 'raft' ? [`-Dserver.raftPort=${rafts[i]}`] : []
    return {
      port: ports[i]!,
      httpPort: ports[i]! - (o.installed?.hasOnePort ? 0 : HTTP_BELOW),
      dir,
      store: stores[o.mode],
      jvm
    }
  })
}

/** Free ports, each with a free one for the console below it. */
function freePorts(count: number): Promise<number[]> {
  return Promise.all(Array.from({ length: count }, async () => (await freePort()) + HTTP_BELOW))
}

function listens(port: number): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = connect(port, HOST)
    const say = (yes: boolean) => {
      socket.destroy()
      resolve(yes)
    }
    socket.once('connect', () => say(true)).once('error', () => say(false))
  })
}

function launch(
  o: PeerOptions,
  member: Member,
  { classPath, mainClass }: Pick<Installed, 'classPath' | 'mainClass'>
): ChildProcess {
  const { dir, port } = member
  mkdirSync(dir, { recursive: true })
  const file = join(dir, 'application.yml')
  writeFileSync(file, configuration(o, member))
  const memory = [`-Xmx${o.heap}`, `-Xms${o.heap}`]
  const own = [...tuning(o.logLevel), ...o.jvm, ...member.jvm, `-Dspring.config.location=file:${file}`]
  const server = ['-cp', classPath, mainClass, '-h', HOST, '-p', String(port)]
  const log = openSync(join(dir, 'out.log'), 'w')
  const stdio = ['ignore', log, log] as const
  const args = ['-server', ...memory, ...ADD_OPENS, ...own]
  const child = spawn('java', [...args, ...server], { cwd: dir, stdio: [...stdio] })
  closeSync(log)
  return child
}

/**
 * Starts the server, or the three, and waits until one serves; throws {@link NoPeer} when this machine cannot run it.
 * @param onSpawn gets each process at once, for whoever must end it when the wait is cut short
 */
export async function startPeer(
  o: PeerOptions,
  onSpawn: (child: ChildProcess) => void,
  storePort?: number
): Promise<Peer> {
  if (!javaVersion()) throw new NoPeer('Java is not installed')
  const code = o.installed ?? { classPath: join(jars(), '*'), mainClass: 'io.seata.server.ServerApplication' }
  const all = await members(o, storePort)
  const running = all.map((member) => {
    const child = launch(o, member, code)
    onSpawn(child)
    return { member, child }
  })
  const until = Date.now() + START_MS
  for (;;) {
    const gone = running.find(({ child }) => child.exitCode !== null) ?? (Date.now() > until ? running[0] : undefined)
    if (gone) {
      for (const { child } of running) child.kill('SIGKILL')
      const said = readFileSync(join(gone.member.dir, 'out.log'), 'utf8').slice(-2000)
      throw new Error(`the Java server did not start:\n${said}`)
    }
    const serving = o.mode === 'raft' ? await leader(all) : (await listen(all)) ? all[0]!.port : null
    if (serving !== null) {
      const started = running.map(({ member: { port, httpPort }, child }) => ({ port, httpPort, process: child }))
      return { host: HOST, port: serving, members: started }
    }
    await new Promise((resolve) => setTimeout(resolve, 200))
  }
}

async function listen(all: readonly Member[]): Promise<boolean> {
  const listening = await Promise.all(all.map(({ port }) => listens(port)))
  return !listening.includes(false)
}

/** The port of the raft group's leader, as soon as all members listen and agree on one. */
async function leader(all: readonly Member[]): Promise<number | null> {
  if (!(await listen(all))) return null
  const named = await Promise.all(all.map(({ httpPort }) => leaderAt(httpPort)))
  return named.every((port) => port === named[0]) ? named[0]! : null
}

async function leaderAt(httpPort: number): Promise<number | null> {
  try {
    const url = `http://${HOST}:${httpPort}/metadata/v1/cluster?group=default`
    const answer = await fetch(url, { signal: AbortSignal.timeout(1_000) })
    const { nodes } = (await answer.json()) as { nodes?: { role: string; transaction: { port: number } }[] }
    return nodes?.find(({ role }) => role === 'LEADER')?.transaction.port ?? null
  } catch {
    return null
  }
}
