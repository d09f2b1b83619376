// A real Redis Cluster without replicas, whose slots a test moves step by step.
import { SLOTS } from '../../tc-core/storage/redis/slots.ts'
import { eventually } from '../support/eventually.ts'
import { freePort } from '../support/ports.ts'
import { command } from './raftkv-servers.ts'
import { RedisServer } from './redis-server.ts'

export class RedisCluster {
  readonly nodes: readonly string[]
  readonly #servers: readonly RedisServer[]

  private constructor(servers: readonly RedisServer[]) {
    this.#servers = servers
    this.nodes = servers.map(({ port }) => `127.0.0.1:${port}`)
  }

  /** Of three nodes, the last one has no slots at first. */
  static async start(): Promise<RedisCluster> {
    const buses = await Promise.all([freePort(), freePort(), freePort()])
    const options = (bus: number) => ['--cluster-enabled', 'yes', '--cluster-port', String(bus)]
    const servers = await Promise.all(buses.map((bus) => RedisServer.start(options(bus))))
    const cluster = new RedisCluster(servers)
    const everyNode = (pattern: RegExp, what: string) => {
      const infos = () => Promise.all(cluster.nodes.map((node) => command(node, 'CLUSTER', 'INFO').catch(() => '')))
      return eventually(async () => (await infos()).every((info) => pattern.test(String(info))), what)
    }
    await everyNode(/cluster_state/, 'the start of Redis')
    for (const [i, node] of cluster.nodes.entries()) {
      await command(node, 'CLUSTER', 'SET-CONFIG-EPOCH', i + 1)
      if (i < 2) await command(node, 'CLUSTER', 'ADDSLOTSRANGE', (i * SLOTS) / 2, ((i + 1) * SLOTS) / 2 - 1)
      for (let other = 0; other < i; other++)
        await command(node, 'CLUSTER', 'MEET', '127.0.0.1', servers[other]!.port, buses[other]!)
    }
    await everyNode(/cluster_state:ok[^$]*known_nodes:3/, 'a whole Redis Cluster')
    return cluster
  }

  get url(): string {
    return `redis://${this.nodes[0]}?reads=linearizable`
  }

  /** Begins to move a slot from the node that has it to the next one. */
  async migrate(slot: number) {
    const owns = async (node: string) => {
      const own = String(await command(node, 'CLUSTER', 'NODES')).match(/myself.* connected(.*)/)![1]!
      const ranges = own.split(' ').flatMap((range) => (/^\d/.test(range) ? [range.split('-').map(Number)] : []))
      return ranges.some(([first, last = first]) => first! <= slot && slot <= last!)
    }
    const from = (await Promise.all(this.nodes.map(owns))).indexOf(true)
    const to = (from + 1) % this.nodes.length
    const [source, target] = [this.nodes[from]!, this.nodes[to]!]
    const idOf = async (node: string) => String(await command(node, 'CLUSTER', 'MYID'))
    await command(target, 'CLUSTER', 'SETSLOT', slot, 'IMPORTING', await idOf(source))
    await command(source, 'CLUSTER', 'SETSLOT', slot, 'MIGRATING', await idOf(target))
    const move = (keys: readonly string[]) =>
      command(source, 'MIGRATE', '127.0.0.1', this.#servers[to]!.port, '', 0, 10_000, 'KEYS', ...keys)
    /** Moves the other keys, a few at a time, and then the slot. */
    const finish = async () => {
      for (;;) {
        const keys = (await command(source, 'CLUSTER', 'GETKEYSINSLOT', slot, 5)) as Buffer[]
        if (keys.length === 0) break
        await move(keys.map(String))
      }
      for (const node of new Set([target, source, ...this.nodes]))
        await command(node, 'CLUSTER', 'SETSLOT', slot, 'NODE', await idOf(target))
    }
    return { move, finish }
  }

  async end(): Promise<void> {
    await Promise.all(this.#servers.map((server) => server.end()))
  }
}
