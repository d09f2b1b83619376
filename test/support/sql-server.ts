// Starts PostgreSQL, MariaDB and MySQL for all tests. A server accepts only local connections, needs no password, and can
// be killed, restarted and replicated.
import { chownSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import mysql2 from 'mysql2/promise'
import pg from 'pg'
import { accepts, awaitReady, findTool, Processes, type RunningProgram } from '../interop/processes.ts'
import type { Certificate } from '../plugin/security/tls/certificates.ts'
import type { TestContext } from './context.ts'
import { freePort } from './ports.ts'

export type Product = 'PostgreSQL' | 'MariaDB' | 'MySQL'

const START_MS = 180_000
/** PostgreSQL refuses to run as root. */
const NOBODY = process.getuid?.() === 0 ? { uid: 65_534, gid: 65_534 } : undefined

/** What a store needs in MariaDB and MySQL, with a small redo log. */
const STORE_SETTINGS = ['--log-bin=binlog', '--sync-binlog=1', '--log-slave-updates', '--innodb-log-file-size=16M']

interface Options {
  /** Further flags of the server. */
  readonly settings?: readonly string[]
  /** Further environment variables. */
  readonly env?: NodeJS.ProcessEnv
  /** It does not run as root. PostgreSQL never does. */
  readonly isUnprivileged?: boolean
  /** The path of MySQL's server, because Debian's program of that name is MariaDB. Default: the variable MYSQLD. */
  readonly mysqld?: string
  /** A run that has a folder and processes of its own, and removes both itself. */
  readonly run?: { readonly folder: string; readonly processes: Processes }
}

/** Runs SQL on a connection of its own, and resolves with the rows. */
export async function runSql(url: string, sql: string): Promise<any[]> {
  if (url.startsWith('mysql:')) {
    const connection = await mysql2.createConnection({ uri: url, multipleStatements: true })
    return (await connection.query<any[]>(sql).finally(() => connection.end()))[0]
  }
  const client = new pg.Client(url)
  await client.connect()
  return (await client.query(sql).finally(() => client.end())).rows
}

export class SqlServer {
  readonly product: Product
  readonly port: number
  readonly folder: string
  readonly #options: Options
  readonly #processes: Processes
  readonly #killAll = () => this.#processes.killAll()
  #running: RunningProgram | undefined
  #databases = 0

  private constructor(product: Product, port: number, options: Options) {
    const { run } = options
    this.product = product
    this.port = port
    this.#options = options
    this.folder = mkdtempSync(run ? join(run.folder, 'db') : join(tmpdir(), 'seata-test-'))
    this.#processes = run?.processes ?? new Processes(this.folder)
    if (NOBODY) chownSync(this.folder, NOBODY.uid, NOBODY.gid)
    if (!run) process.once('exit', this.#killAll)
  }

  /** A server for one test. It flushes every commit, as a store must. */
  static async start(t: TestContext, product: Product): Promise<SqlServer> {
    const server = await SqlServer.launch(product, { settings: product === 'PostgreSQL' ? [] : STORE_SETTINGS })
    t.teardown(() => server.stop())
    return server
  }

  /** A server that the caller stops. */
  static async launch(product: Product, options: Options): Promise<SqlServer> {
    const server = new SqlServer(product, await freePort(), options)
    try {
      await server.#initialize()
      await server.start()
      return server
    } catch (error) {
      await server.stop()
      throw error
    }
  }

  #initialize(): Promise<void> {
    if (this.product === 'PostgreSQL')
      return this.#run('initdb', '-D', 'data', '-U', 'postgres', '--auth=trust', '-EUTF8', '--locale=C', '--no-sync')
    const args = [...this.#mysqlArgs, ...(this.#options.settings ?? []).filter((flag) => flag.startsWith('--innodb'))]
    if (this.product === 'MySQL') return this.#run('mysqld', ...args, '--initialize-insecure')
    return this.#run('mariadb-install-db', ...args, '--auth-root-authentication-method=normal', '--skip-test-db')
  }

  /** Ends the server and deletes its data. */
  readonly stop = async (): Promise<void> => {
    await this.kill()
    if (!this.#options.run) await this.#processes.end()
    process.off('exit', this.#killAll)
    rmSync(this.folder, { recursive: true, force: true, maxRetries: 10 })
  }

  get pid(): number {
    return this.#running!.pid!
  }

  get dialect(): 'postgres' | 'mysql' {
    return this.product === 'PostgreSQL' ? 'postgres' : 'mysql'
  }

  get #mysqlArgs(): string[] {
    return [
      '--no-defaults',
      `--datadir=${this.folder}/data`,
      // A MariaDB that starts deletes the temporary tables in its tmpdir, also those of other servers.
      `--tmpdir=${this.folder}`,
      ...(NOBODY && !this.#options.isUnprivileged ? ['--user=root'] : [])
    ]
  }

  #program(name: string, args: readonly string[]) {
    const command = name === 'mysqld' ? (this.#options.mysqld ?? process.env.MYSQLD!) : findTool(name)
    return {
      command,
      args,
      cwd: this.folder,
      env: this.#options.env,
      user: this.dialect === 'postgres' || this.#options.isUnprivileged ? NOBODY : undefined
    }
  }

  #run(name: string, ...args: string[]): Promise<void> {
    return this.#processes.run(name, this.#program(name, args), START_MS)
  }

  async start(...more: string[]): Promise<void> {
    const { port, folder, product } = this
    const mysql = [...this.#mysqlArgs, '--bind-address=127.0.0.1', `--socket=${folder}/socket`, `--server-id=${port}`]
    const [name, ...args] = {
      PostgreSQL: ['postgres', '-D', 'data', '-h', '127.0.0.1', '-k', folder],
      MariaDB: ['mariadbd', ...mysql],
      MySQL: ['mysqld', ...mysql, '--mysqlx=OFF']
    }[product]
    this.#running = this.#processes.start(
      name!,
      this.#program(name!, [...args, `--port=${port}`, ...(this.#options.settings ?? []), ...more])
    )
    await awaitReady(this.#running, START_MS, () => this.sql('SELECT 1').catch(() => undefined))
  }

  /** A crash. For SIGQUIT, PostgreSQL saves nothing either, but frees its shared memory. */
  async kill(): Promise<void> {
    await this.#running?.end(this.dialect === 'postgres' ? 'SIGQUIT' : 'SIGKILL')
  }

  async restartWithTls({ cert, key }: Certificate): Promise<void> {
    const [certFile, keyFile] = [this.file('cert.pem', cert), this.file('key.pem', key)]
    await this.kill()
    if (this.dialect === 'mysql') await this.start(`--ssl-cert=${certFile}`, `--ssl-key=${keyFile}`)
    else await this.start('--ssl=on', `--ssl-cert-file=${certFile}`, `--ssl-key-file=${keyFile}`)
  }

  /** Writes a file that the server can read, and returns its path. */
  file(name: string, text: string): string {
    const path = join(this.folder, name)
    writeFileSync(path, text, { mode: 0o600 })
    if (NOBODY) chownSync(path, NOBODY.uid, NOBODY.gid)
    return path
  }

  url(database: string = this.dialect, login = this.dialect === 'postgres' ? 'postgres' : 'root'): string {
    return `${this.dialect}://${login}@127.0.0.1:${this.port}/${database}`
  }

  sql(text: string): Promise<any[]> {
    return runSql(this.url(), text)
  }

  /** Resolves with its URL. */
  async createDatabase(name = `test${++this.#databases}`): Promise<string> {
    await this.sql(`CREATE DATABASE ${name}`)
    return this.url(name)
  }

  /** Changes a setting of the running server. */
  async set(name: string, value: string | number): Promise<void> {
    if (this.dialect === 'mysql') return void (await this.sql(`SET GLOBAL ${name} = ${value}`))
    await this.sql(`ALTER SYSTEM SET ${name} = '${value}'`)
    await this.sql('SELECT pg_reload_conf()')
  }

  /** Starts a read-only, asynchronous replica. */
  async replica(t: TestContext): Promise<SqlServer> {
    if (this.dialect === 'mysql') {
      const replica = await SqlServer.start(t, this.product)
      if (this.product === 'MySQL')
        await replica.sql(`SET GLOBAL read_only = 1;
        CHANGE REPLICATION SOURCE TO SOURCE_HOST = '127.0.0.1', SOURCE_PORT = ${this.port}, SOURCE_USER = 'root'; START REPLICA`)
      else
        await replica.sql(`SET GLOBAL read_only = 1, GLOBAL rpl_semi_sync_slave_enabled = 1;
        CHANGE MASTER TO MASTER_HOST = '127.0.0.1', MASTER_PORT = ${this.port}, MASTER_USER = 'root'; START SLAVE`)
      return replica
    }
    const replica = new SqlServer(this.product, await freePort(), {})
    t.teardown(() => replica.stop())
    await replica.#run('pg_basebackup', '-D', 'data', '-d', this.url(), '-R', '--checkpoint=fast', '--no-sync')
    await replica.start()
    return replica
  }

  /** Starts PgBouncer in transaction mode, and resolves with its port. */
  async bouncer(...further: string[]): Promise<number> {
    const port = await freePort()
    const settings = [
      '[databases]',
      `* = host=127.0.0.1 port=${this.port}`,
      '[pgbouncer]',
      'listen_addr = 127.0.0.1',
      `listen_port = ${port}`,
      'unix_socket_dir =',
      'pool_mode = transaction',
      'server_round_robin = 1',
      'auth_type = trust',
      ...further,
      `auth_file = ${this.file('users', '"postgres" ""')}`
    ]
    const running = this.#processes.start(
      'pgbouncer',
      this.#program('pgbouncer', [this.file('pgbouncer.ini', settings.join('\n'))])
    )
    await awaitReady(running, START_MS, async () => (await accepts(port)) || undefined)
    return port
  }
}
