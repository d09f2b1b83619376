// An installation as Seata's users have it: MariaDB, Redis as the registry, and servers in containers that publish only
// the ports 8091 and 7091. The servers get nothing but Seata's application.yml and SEATA_IP.
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { TestContext } from '../support/context.ts'
import { eventually, realSleep } from '../support/eventually.ts'
import { RECOVERY_MS } from './caller.ts'
import { type Host, Network, type Program } from './hosts.ts'

const ROOT = join(import.meta.dirname, '../..')
const CLI = [process.execPath, join(ROOT, 'plugin/cli.ts')]
export const PEER = [...CLI, 'start', '--config', 'application.yml', '--host', '0.0.0.0']
export const REGISTRY = '10.0.0.5:6379'
export const BALANCER = '10.0.0.20:8091'
export const SERVICE = '10.0.0.20:8092'
const MARIADB = ['--no-defaults', '--user=root', '--innodb-log-file-size=16M', '--skip-name-resolve']

const APPLICATION_YML = `server: { port: 7091 }
seata:
  config: { type: file }
  registry: { type: redis, redis: { server-addr: "${REGISTRY}" } }
  store:
    mode: db
    db:
      datasource: hikari
      db-type: mysql
      driver-class-name: com.mysql.jdbc.Driver
      url: jdbc:mysql://10.0.0.5:3306/seata?useSSL=false&rewriteBatchedStatements=true
      user: seata
      password: s@cret
`

/** Stands in for a Kubernetes Service: it has the chart's probe times and affinity, and closes no connections. */
const LIKE_A_SERVICE = `listen service
  bind ${SERVICE}
  mode tcp
  balance source
  stick-table type ip size 10
  stick on src
  option redispatch 1
  option httpchk GET /health?probe=ready
  timeout connect 2s
  timeout client 1h
  timeout server 1h
  default-server check inter 2s fall 3 rise 1
  server g1 10.0.0.21:8091 port 7091
  server g2 10.0.0.22:8091 port 7091
`

/** For conditions that start a program each time. */
export function poll(condition: () => Promise<boolean>, what: string): Promise<void> {
  return eventually(async () => (await condition()) || realSleep(250).then(() => false), what, RECOVERY_MS)
}

export class Server {
  readonly host: Host
  readonly #container: Host
  readonly #command: readonly string[]
  program!: Program

  constructor(host: Host, command: readonly string[]) {
    this.host = host
    this.#container = host.container(8091, 7091)
    this.#command = command
    writeFileSync(join(this.#container.folder, 'application.yml'), APPLICATION_YML)
  }

  async start(): Promise<void> {
    this.program = this.#container.start(this.#command, { SEATA_IP: this.host.address })
    await poll(() => {
      if ((this.program.child.exitCode ?? this.program.child.signalCode) !== null)
        throw new Error(`a server has ended: ${this.program.output}`)
      return this.isReady()
    }, 'the start of a server')
  }

  async get(path: string): Promise<string> {
    return (await this.#container.run('curl', '-s', '-m', '10', `http://127.0.0.1:7091${path}`)).output
  }

  async isReady(): Promise<boolean> {
    return /^"?ok/.test(await this.get('/health?probe=ready'))
  }

  /** Resolves when the command `status` says this. */
  async reports(pattern: RegExp): Promise<void> {
    let said = ''
    const matches = async () => pattern.test((said = (await this.#container.run(...CLI, 'status')).output))
    await poll(matches, 'it').catch(() => Promise.reject(new Error(`status does not say ${pattern}: ${said}`)))
  }
}

export class Site {
  readonly network: Network
  readonly store: Host
  readonly apps: Host
  readonly servers: readonly [Server, Server]
  database!: Program

  /** @param command starts a server */
  constructor(t: TestContext, command: readonly string[]) {
    this.network = new Network(t)
    this.store = this.network.host(5)
    this.apps = this.network.host(30)
    this.servers = [new Server(this.network.host(21), command), new Server(this.network.host(22), command)]
  }

  /** Of both servers. */
  addresses(port: number): string[] {
    return this.servers.map(({ host }) => `${host.address}:${port}`)
  }

  async start(): Promise<void> {
    const { store } = this
    store.start(['redis-server', '--protected-mode', 'no', '--save', ''])
    await store.run('mariadb-install-db', ...MARIADB, `--datadir=${store.folder}/data`, '--skip-test-db')
    await this.startDatabase()
    const tables = readFileSync(join(ROOT, 'test/bench/java-server/tables.sql'), 'utf8')
    await this.#sql(`${tables} GRANT ALL ON seata.* TO seata IDENTIFIED BY 's@cret'`)
    await Promise.all(this.servers.map((server) => server.start()))
  }

  async startDatabase(): Promise<void> {
    const { folder } = this.store
    this.database = this.store.start([
      'mariadbd',
      ...MARIADB,
      `--datadir=${folder}/data`,
      `--socket=${folder}/socket`,
      `--tmpdir=${folder}`
    ])
    await poll(() => this.#sql('SELECT 1'), 'the start of MariaDB')
  }

  async #sql(text: string): Promise<boolean> {
    return (await this.store.run('mariadb', '--no-defaults', `--socket=${this.store.folder}/socket`, '-e', text)).ok
  }

  /** HAProxy, with the configuration in the manual, and as a Service. */
  startBalancer(): void {
    const host = this.network.host(20)
    const [settings] = /^listen seata\n[^`]+/m.exec(
      readFileSync(join(ROOT, 'docs/guides/operate/production.md'), 'utf8')
    )!
    writeFileSync(join(host.folder, 'haproxy.cfg'), settings + LIKE_A_SERVICE)
    host.start(['haproxy', '-n', '1000', '-f', 'haproxy.cfg'])
  }
}
