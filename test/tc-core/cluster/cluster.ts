// A cluster in this process: nodes on one memory store with real links between them, a gateway in front, and a record of its answers.

import type { GatewayOptions } from '../../../gateway/gateway.ts'
import { Gateway } from '../../../gateway/gateway.ts'
import type { LinksOptions } from '../../../gateway/nodes/links.ts'
import { Links } from '../../../gateway/nodes/links.ts'
import { DEFAULT_LIMITS } from '../../../tc-core/base/limits.ts'
import type { PlacementRules } from '../../../tc-core/cluster/metadata/placement.ts'
import { ClusterNode, type ClusterNodeOptions } from '../../../tc-core/node/cluster-node.ts'
import type { Storage } from '../../../tc-core/storage/common/port.ts'
import { MemoryData } from '../../../tc-core/storage/memory.ts'
import { BranchType, GlobalStatus } from '../../../tc-core/wire/messages/codes.ts'
import { type ClientOptions, SeataClient } from '../../client/client.ts'
import { TestClock } from '../../support/clock.ts'
import type { TestContext } from '../../support/context.ts'
import { eventually } from '../../support/eventually.ts'
import { recordingLog } from '../../support/log.ts'
import { runs } from '../../support/runs.ts'
import { controlled } from '../../support/storage.ts'

/** How many times faster than real time a cluster in a test runs at most. */
const SPEED = 5

/** A store that takes some ms for a write, like real ones: records fill up meanwhile. */
function slow(data: MemoryData, clock: TestClock): Storage {
  return controlled(data, { before: (kind) => (kind === 'setIfAbsent' ? clock.sleep(12) : undefined) })
}

export class TestCluster {
  readonly data: MemoryData
  readonly nodes = new Map<string, ClusterNode>()
  /** The time of all nodes and gateways: a busy machine makes none of them look silent. */
  readonly clock = TestClock.automatic(SPEED)
  readonly log = recordingLog()
  readonly #t: TestContext
  readonly #rules: PlacementRules

  constructor(
    t: TestContext,
    rules: PlacementRules = { fragments: 8, lockParts: 1, replicas: 3 },
    data = new MemoryData()
  ) {
    this.#t = t
    this.data = data
    this.#rules = rules
  }

  /** Starts a node. Resolves when it has joined. */
  async node(name: string, options: Partial<ClusterNodeOptions> = {}): Promise<ClusterNode> {
    const node = new ClusterNode({
      cluster: 'test',
      name,
      storage: slow(this.data, this.clock),
      runtime: this.clock,
      host: '127.0.0.1',
      port: 0,
      rules: this.#rules,
      settings: { retryPeriod: 50 },
      logger: this.log,
      ...options
    })
    this.nodes.set(name, node)
    this.#t.teardown(() => node.abort())
    await node.listen()
    await node.start('127.0.0.1:1')
    return node
  }

  /** Ends a node like a killed process. */
  kill(name: string): void {
    this.nodes.get(name)!.abort()
    this.nodes.delete(name)
  }

  async stop(name: string): Promise<void> {
    await this.nodes.get(name)!.stop(2000)
    this.nodes.delete(name)
  }

  /** The nodes that say they lead a fragment, the highest term first. */
  leadersOf(fragment: number): string[] {
    const leads: { name: string; term: number }[] = []
    for (const [name, node] of this.nodes) {
      const host = node.fragment(fragment)
      if (host?.role === 'leader') leads.push({ name, term: host.term })
    }
    return leads.sort((a, b) => b.term - a.term).map(({ name }) => name)
  }

  get leaders(): (string | undefined)[] {
    return Array.from({ length: this.#rules.fragments }, (_, fragment) => this.leadersOf(fragment)[0])
  }

  /** The number of fragments that each node leads. */
  get shares(): number[] {
    const { leaders } = this
    return [...this.nodes.keys()].map((name) => leaders.filter((leader) => leader === name).length)
  }

  /** Resolves when every fragment has one leader. */
  async led(): Promise<void> {
    const one = () => this.leaders.every((_, fragment) => this.leadersOf(fragment).length === 1)
    await this.clock.hurry(this.clock.until(one, 'every fragment having one leader'))
  }

  /** Resolves when every fragment has one leader, and the counts of two nodes differ by at most one. */
  async settled(): Promise<void> {
    const even = () => Math.max(...this.shares) - Math.min(...this.shares) <= 1
    const one = () => this.leaders.every((_, fragment) => this.leadersOf(fragment).length === 1)
    await this.clock.hurry(this.clock.until(() => one() && even(), 'every node leading its share'))
  }

  /** Resolves when every node has sampled the load so many times more. */
  async sampled(times: number): Promise<void> {
    const goals = [...this.nodes.values()].map(({ automation }) => [automation, automation.samples + times] as const)
    await this.clock.until(() => goals.every(([{ samples }, goal]) => samples >= goal), `${times} samples`)
  }

  /** A gateway to the current nodes. */
  async gateway(
    more: Partial<LinksOptions> = {},
    options: Partial<GatewayOptions> = {}
  ): Promise<{ links: Links; gateway: Gateway; client: (options?: Partial<ClientOptions>) => Promise<SeataClient> }> {
    // Each node says its own address: it may not have heard of the others yet.
    const nodes = [...this.nodes].flatMap(
      ([name, { health }]) => health.members.find((one) => one.name === name)?.link ?? []
    )
    const given = { nodes, cluster: 'test', name: 'g1', logger: this.log, runtime: this.clock }
    const links = new Links({ ...given, ...more })
    const gateway = new Gateway({
      host: '127.0.0.1',
      runtime: this.clock,
      drain: 0,
      port: 0,
      nearRows: true,
      limits: DEFAULT_LIMITS,
      upstream: links,
      logger: this.log,
      ...options
    })
    const { port } = await gateway.listen()
    links.start()
    this.#t.teardown(async () => {
      await gateway.stop(0)
      links.close()
    })
    await this.clock.until(() => links.troubles().length === 0, 'the gateway knowing all leaders')
    const client = async (options: Partial<ClientOptions> = {}) => {
      const c = await SeataClient.connect({ port, ...options })
      this.#t.teardown(() => c.close())
      await c.registerTM()
      return c
    }
    return { links, gateway, client }
  }
}

/** Clients that begin, register and commit without a pause, and remember the answers. */
export class Load {
  readonly #client: SeataClient
  #stopped = false
  readonly #callers: Promise<void>[] = []
  readonly committed: string[] = []
  readonly failures: string[] = []
  /** The number of phase-two calls of each branch. */
  readonly carriedOut = new Map<bigint, number>()
  done = 0

  constructor(t: TestContext, client: SeataClient, callers = runs(4, 8)) {
    this.#client = client
    t.teardown(() => {
      this.#stopped = true
    })
    client.onBranch = (branch, kind) => {
      this.carriedOut.set(branch.branchId, (this.carriedOut.get(branch.branchId) ?? 0) + 1)
      return kind === 'commit' ? 5 : 8
    }
    for (let caller = 0; caller < callers; caller++) this.#callers.push(this.#run(caller))
  }

  async #run(caller: number): Promise<void> {
    // On a closed connection every request fails at once, and this loop would starve the event loop.
    for (let n = 0; !this.#stopped && !this.#client.socket.destroyed; n++) {
      try {
        // In many tables, so that every fragment is the home of some rows.
        await this.#transaction(`t${n % 16}:${caller}-${n}`)
      } catch (error) {
        this.failures.push((error as Error).message)
      }
      this.done++
    }
  }

  async #transaction(lockKey: string): Promise<void> {
    const begun = await this.#client.begin()
    if (begun.resultCode !== 1) throw new Error(`begin: ${begun.msg}`)
    const { xid } = begun
    const branch = await this.#client.register(xid, 'db', BranchType.AT, lockKey)
    if (branch.resultCode !== 1) throw new Error(`register: ${branch.msg}`)
    const ended = await this.#client.commit(xid)
    if (ended.resultCode !== 1 || ended.globalStatus !== GlobalStatus.Committed) {
      throw new Error(`commit: ${ended.globalStatus} ${ended.msg}`)
    }
    this.committed.push(xid)
  }

  /** Resolves when this many more transactions are complete. */
  through(more: number): Promise<void> {
    const goal = this.done + more
    return eventually(() => this.done >= goal, `${more} more transactions`)
  }

  async stop(): Promise<void> {
    this.#stopped = true
    await Promise.all(this.#callers)
  }
}
