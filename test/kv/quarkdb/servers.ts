// A group of the real QuarkDB. The variable QUARKDB names the folder that has the programs xrootd and quarkdb-create.
import { type ChildProcess, execFileSync, spawn } from 'node:child_process'
import { once } from 'node:events'
import { chmodSync, chownSync, closeSync, mkdirSync, openSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { TestContext } from '../../support/context.ts'
import { temporaryDirectory } from '../../support/directory.ts'
import { eventually } from '../../support/eventually.ts'
import { freePort } from '../../support/ports.ts'
import { type Group, type GroupOptions, talk } from '../../tc-core/storage/redis/quarkdb-commands.ts'

export const QUARKDB = process.env.QUARKDB

/** XRootD refuses to run as root. Each member gets a user of its own, by which a firewall can tell them apart. */
export const userOf = (id: number) => (process.getuid?.() === 0 ? { uid: 65_000 + id, gid: 65_000 } : undefined)

export class QuarkDbServers implements Group {
  readonly ports: readonly number[]
  readonly #folder: string
  readonly #options: GroupOptions
  readonly #children = new Map<number, ChildProcess>()

  private constructor(folder: string, ports: readonly number[], options: GroupOptions) {
    this.ports = ports
    this.#folder = folder
    this.#options = options
  }

  /** Resolves when the group has a leader. */
  static async start(t: TestContext, options: GroupOptions = {}): Promise<QuarkDbServers> {
    if (!QUARKDB) throw new Error('set QUARKDB to the folder that has the programs xrootd and quarkdb-create')
    const folder = temporaryDirectory(t)
    chmodSync(folder, 0o755)
    mkdirSync(join(folder, 'empty'), { mode: 0o555 })
    const servers = new QuarkDbServers(folder, await Promise.all([freePort(), freePort(), freePort()]), options)
    t.teardown(() => servers.killAll())
    for (const id of servers.ports.keys()) servers.create(id, ['--nodes', servers.nodes.join()])
    await servers.startAll()
    if (options.policy !== 'default')
      for (const id of servers.ports.keys()) await servers.ask(id, 'RAFT-SET-FSYNC-POLICY', 'always')
    await servers.leader()
    return servers
  }

  get nodes(): string[] {
    return this.ports.map((port) => `127.0.0.1:${port}`)
  }

  get url(): string {
    return `redis://${this.#options.password ? `:${this.#options.password}@` : ''}${this.nodes.join()}`
  }

  get pids(): number[] {
    return this.ports.map((_, id) => this.#children.get(id)?.pid ?? Number.NaN)
  }

  /** Gives a member an empty folder. Without `--nodes`, it waits until a leader adds it. */
  create(id: number, more: readonly string[] = []): void {
    const home = join(this.#folder, String(id))
    const user = userOf(id)
    rmSync(home, { recursive: true, force: true })
    mkdirSync(home, { mode: 0o700 })
    if (user) chownSync(home, user.uid, user.gid)
    const args = ['--path', join(home, 'data'), '--clusterID', `group-${this.ports[0]}`, ...more]
    execFileSync(join(QUARKDB!, 'quarkdb-create'), args, { ...user, stdio: 'pipe' })
    const { password } = this.#options
    const passwordFile = join(home, 'password')
    writeFileSync(passwordFile, password ?? '', { mode: 0o400 })
    if (user) chownSync(passwordFile, user.uid, user.gid)
    const lines = [
      `xrd.port ${this.ports[id]}`,
      `xrd.protocol redis:${this.ports[id]} libXrdQuarkDB.so`,
      // XRootD has no setting for the address on which it listens.
      'xrd.allow host 127.0.0.1',
      `all.adminpath ${home}`,
      `all.pidpath ${home}`,
      `all.export ${join(this.#folder, 'empty')} r/o`,
      'redis.mode raft',
      `redis.database ${join(home, 'data')}`,
      `redis.myself ${this.nodes[id]}`,
      ...(password ? [`redis.password_file ${passwordFile}`, 'redis.require_password_for_localhost true'] : [])
    ]
    writeFileSync(join(home, 'config'), `${lines.join('\n')}\n`)
  }

  /** Resolves when the member answers. */
  async startMember(id: number): Promise<void> {
    const home = join(this.#folder, String(id))
    const log = openSync(join(home, 'log'), 'a')
    const child = spawn(join(QUARKDB!, 'xrootd'), ['-c', 'config'], {
      ...userOf(id),
      cwd: home,
      stdio: ['ignore', log, log]
    })
    closeSync(log)
    this.#children.set(id, child)
    await eventually(async () => {
      if ((child.exitCode ?? child.signalCode) !== null) throw new Error(`QuarkDB has ended: ${this.logOf(id)}`)
      return (await this.ask(id, 'PING').catch(() => '')) === 'PONG'
    }, 'the start of QuarkDB')
  }

  /** Starts the members that are not running. */
  async startAll(): Promise<void> {
    await Promise.all(this.ports.map((_, id) => this.#children.has(id) || this.startMember(id)))
  }

  logOf(id: number): string {
    return readFileSync(join(this.#folder, String(id), 'log'), 'utf8')
  }

  async ask(id: number, ...command: string[]): Promise<string> {
    return (await talk(this.nodes[id]!, [command], this.#options.password))[0]!
  }

  /** Only a leader answers a read. */
  async leader(among = [...this.#children.keys()]): Promise<number> {
    let leader: number | undefined
    await eventually(async () => {
      const replies = await Promise.all(among.map((id) => this.ask(id, 'HLEN', 'nothing').catch(() => '')))
      leader = among[replies.indexOf('0')]
      return leader !== undefined
    }, 'a leader of QuarkDB')
    return leader!
  }

  async kill(id: number): Promise<void> {
    const child = this.#children.get(id)
    this.#children.delete(id)
    if (child?.kill('SIGKILL')) await once(child, 'exit')
  }

  async killAll(): Promise<void> {
    await Promise.all([...this.#children.keys()].map((id) => this.kill(id)))
  }
}
