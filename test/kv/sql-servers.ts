// PostgreSQL, MariaDB and MySQL as stores: they flush every commit, and can be killed, restarted and replicated.
import { chownSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { accepts, awaitReady, findTool, Processes, type RunningProgram } from '../interop/processes.ts'
import type { Certificate } from '../plugin/security/tls/certificates.ts'
import type { TestContext } from '../support/context.ts'
import { runSql } from '../support/databases.ts'
import { freePort } from '../support/ports.ts'

export type Product = 'PostgreSQL' | 'MariaDB' | 'MySQL'

const START_MS = 180_000
/** PostgreSQL refuses to run as root. */
const NOBODY = process.getuid?.() === 0 ? { uid: 65_534, gid: 65_534 } : undefined

export class SqlServer {
  readonly product: Product
  readonly port: number
  readonly folder = mkdtempSync(join(tmpdir(), 'seata-test-'))
  readonly #processes = new Processes(this.folder)
  #running: RunningProgram | undefined
  #databases = 0

  private constructor(t: TestContext, product: Product, port: number) {
    this.product = product
    this.port = port
    if (NOBODY) chownSync(this.folder, NOBODY.uid, NOBODY.gid)
    t.teardown(async () => {
      await this.kill()
      await this.#processes.end()
      rmSync(this.folder, { recursive: true, force: true, maxRetries: 10 })
    })
  }

  static async start(t: TestContext, product: Product): Promise<SqlServer> {
    const server = new SqlServer(t, product, await freePort())
    if (product === 'PostgreSQL')
      await server.#run('initdb', '-D', 'data', '-U', 'postgres', '--auth=trust', '--locale=C', '--no-sync')
    else if (product === 'MySQL') await server.#run('mysqld', ...server.#mysqlArgs, '--initialize-insecure')
    else
      await server.#run(
        'mariadb-install-db',
        ...server.#mysqlArgs,
        '--auth-root-authentication-method=normal',
        '--skip-test-db'
      )
    await server.start()
    return server
  }

  get dialect(): 'postgres' | 'mysql' {
    return this.product === 'PostgreSQL' ? 'postgres' : 'mysql'
  }

  get #mysqlArgs(): string[] {
    return [
      '--no-defaults',
      `--datadir=${this.folder}/data`,
      `--tmpdir=${this.folder}`,
      '--innodb-log-file-size=16M',
      ...(NOBODY ? ['--user=root'] : [])
    ]
  }

  #program(name: string, args: readonly string[]) {
    const command = name === 'mysqld' ? process.env.MYSQLD! : findTool(name)
    return { command, args, cwd: this.folder, user: this.dialect === 'postgres' ? NOBODY : undefined }
  }

  #run(name: string, ...args: string[]): Promise<void> {
    return this.#processes.run(name, this.#program(name, args), START_MS)
  }

  async start(...more: string[]): Promise<void> {
    const { port, folder, product } = this
    const mysql = [
      ...this.#mysqlArgs,
      '--bind-address=127.0.0.1',
      `--socket=${folder}/socket`,
      '--log-bin=binlog',
      '--sync-binlog=1',
      `--server-id=${port}`
    ]
    const [name, ...args] = {
      PostgreSQL: ['postgres', '-D', 'data', '-h', '127.0.0.1', '-k', folder],
      MariaDB: ['mariadbd', ...mysql],
      MySQL: ['mysqld', ...mysql, '--mysqlx=OFF']
    }[product]
    this.#running = this.#processes.start(name!, this.#program(name!, [...args, `--port=${port}`, ...more]))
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

  /** Starts a read-only, asynchronous replica of PostgreSQL or MariaDB. */
  async replica(t: TestContext): Promise<SqlServer> {
    if (this.dialect === 'mysql') {
      const replica = await SqlServer.start(t, this.product)
      await replica.sql(`SET GLOBAL read_only = 1, GLOBAL rpl_semi_sync_slave_enabled = 1;
        CHANGE MASTER TO MASTER_HOST = '127.0.0.1', MASTER_PORT = ${this.port}, MASTER_USER = 'root'; START SLAVE`)
      return replica
    }
    const replica = new SqlServer(t, this.product, await freePort())
    await replica.#run('pg_basebackup', '-D', 'data', '-d', this.url(), '-R', '--checkpoint=fast', '--no-sync')
    await replica.start()
    return replica
  }

  /** Starts PgBouncer in transaction mode, and resolves with its port. */
  async bouncer(): Promise<number> {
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
