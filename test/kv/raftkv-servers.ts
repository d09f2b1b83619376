// A group of raftkv, the test server with a real Raft behind the Redis protocol. Go builds it at the first use, and caches that.
import { type ChildProcess, execFileSync, spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { Connection } from '../../tc-core/storage/redis/connection.ts'
import { REDIS_TUNING } from '../../tc-core/storage/redis/tuning.ts'
import type { TestContext } from '../support/context.ts'
import { temporaryDirectory } from '../support/directory.ts'
import { eventually } from '../support/eventually.ts'
import { freePort } from '../support/ports.ts'

const NO_LOGIN = { username: undefined, password: undefined, tls: null }

/** Sends one command to a node of a Redis-compatible store. */
export async function command(node: string, ...args: (string | number)[]): Promise<unknown> {
  const connection = await Connection.open(node, NO_LOGIN, { ...REDIS_TUNING, connectMs: 10_000, commandMs: 10_000 })
  return connection.send(args.map(String)).finally(() => connection.drop('closed'))
}

/** Returns the path of the program. */
export function buildRaftkv(t: TestContext, checkout = join(import.meta.dirname, '../..')): string {
  const program = join(temporaryDirectory(t), 'raftkv')
  // The second place is that of releases up to 0.9.
  const cwd = ['examples/raftkv', 'test/kv/raftkv'].map((path) => join(checkout, path)).find(existsSync)
  execFileSync('go', ['build', '-o', program, '.'], { cwd })
  return program
}

export class RaftkvServers {
  readonly #program: string
  readonly #folder: string
  readonly #ports: readonly (readonly [client: number, raft: number])[]
  readonly #children = new Map<number, ChildProcess>()

  private constructor(program: string, folder: string, ports: readonly (readonly [number, number])[]) {
    this.#program = program
    this.#folder = folder
    this.#ports = ports
  }

  /** Resolves when the group has a leader. */
  static async start(t: TestContext, program: string, size = 3): Promise<RaftkvServers> {
    const pair = async () => (await Promise.all([freePort(), freePort()])) as [number, number]
    const servers = new RaftkvServers(
      program,
      temporaryDirectory(t),
      await Promise.all(Array.from({ length: size }, pair))
    )
    t.teardown(() => servers.killAll())
    servers.startAll()
    await servers.leader()
    return servers
  }

  get pids(): number[] {
    return this.#ports.map((_, id) => this.#children.get(id)!.pid!)
  }

  get nodes(): string[] {
    return this.#ports.map(([port]) => `127.0.0.1:${port}`)
  }

  get url(): string {
    return `redis://${this.nodes.join(',')}?reads=linearizable`
  }

  /** As hashicorp/raft writes it into snapshots. */
  get configuration() {
    return { Servers: this.#ports.map(([, raft], id) => ({ ID: this.nodes[id], Address: `127.0.0.1:${raft}` })) }
  }

  folderOf(id: number): string {
    return join(this.#folder, String(id))
  }

  startMember(id: number, program = this.#program): void {
    const members = this.#ports.map((ports) => ports.join(':')).join(',')
    const args = ['-dir', this.folderOf(id), '-id', String(id), '-members', members]
    this.#children.set(id, spawn(program, args, { stdio: 'ignore' }))
  }

  /** Starts the members that are not running. */
  startAll(program = this.#program): void {
    for (const id of this.#ports.keys()) if (!this.#children.has(id)) this.startMember(id, program)
  }

  /** Only the leader answers a read. */
  async leader(): Promise<number> {
    let leader = -1
    await eventually(async () => {
      const reads = await Promise.allSettled(this.nodes.map((node) => command(node, 'GET', 'anything')))
      leader = reads.findIndex(({ status }) => status === 'fulfilled')
      return leader >= 0
    }, 'a leader of raftkv')
    return leader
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
