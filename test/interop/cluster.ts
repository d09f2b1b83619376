// The cluster under test: three nodes with one store, and two gateways. Nodes and gateways can be killed while clients run.
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { fragmentOf } from '../../tc-core/wire/xid.ts'
import { Cluster } from '../e2e/cluster.ts'
import { eventually } from '../support/eventually.ts'
import type { ServerProcess } from '../support/processes.ts'
import { complaints, type Kill, stories } from '../tracing/judge.ts'
import { Receiver } from '../tracing/receiver.ts'
import { InteropError } from './processes.ts'

interface GatewayProcess {
  readonly process: ServerProcess
  readonly port: number
  readonly httpPort: number
}

interface Discovered {
  readonly nodes: readonly { readonly transaction: { readonly port: number }; readonly role: string }[]
}

const NODES = ['n1', 'n2', 'n3']
const GATEWAYS = 2
/** Interval at which the processes export spans (ms). */
const SPANS_MS = 100

export class ClusterUnderTest {
  readonly #cluster: Cluster
  /** Receives the spans of all processes. The clients do no tracing. */
  readonly #receiver = new Receiver()
  readonly #env: NodeJS.ProcessEnv = { OTEL_BSP_SCHEDULE_DELAY: String(SPANS_MS) }
  readonly #kills: Kill[] = []
  readonly #gateways: GatewayProcess[] = []
  /** All processes that were started, including the killed ones. */
  readonly #programs: { readonly name: string; readonly process: ServerProcess }[] = []
  readonly #ends: (() => unknown)[] = []
  #target: string | null = null
  /** By fragment. They are read before a client runs, because it can end sooner than the gateway answers. */
  readonly #leaders = new Map<number, string>()
  readonly #killed = new Map<string, Promise<unknown>>()

  constructor(folder: string) {
    const owner = { teardown: (then: () => unknown) => this.#ends.push(then) }
    this.#cluster = new Cluster(owner, `sqlite:${join(folder, 'cluster')}`, [], this.#env)
  }

  async start(): Promise<void> {
    await this.#receiver.listen()
    this.#ends.push(() => this.#receiver.close())
    this.#env.OTEL_EXPORTER_OTLP_ENDPOINT = this.#receiver.endpoint
    for (const name of NODES) await this.#node(name)
    for (let i = 0; i < GATEWAYS; i++) await this.startGateway(i)
    await this.#cluster.settled()
    await this.#readLeaders()
  }

  async #node(name: string): Promise<void> {
    const { process } = await this.#cluster.node(name, this.#cluster.nodes.get(name)?.link)
    this.#programs.push({ name, process })
  }

  /** Starts a gateway. A restarted one gets the same port. */
  async startGateway(i: number): Promise<void> {
    const gateway = await this.#cluster.gateway(this.#gateways[i]?.port)
    this.#gateways[i] = gateway
    this.#programs.push({ name: `gateway-${i}`, process: gateway.process })
  }

  /** The addresses of all gateways in the format of Java clients. */
  get grouplist(): string {
    return this.#gateways.map((_, i) => this.address(i)).join(';')
  }

  address(gateway: number): string {
    return `127.0.0.1:${this.#gateways[gateway]!.port}`
  }

  /** The HTTP address of a gateway, where clients discover the others. */
  control(gateway: number): string {
    return `127.0.0.1:${this.#gateways[gateway]!.httpPort}`
  }

  /** The gateway that clients with discovery use: all gateways report the same one as leader. */
  async firstChoice(): Promise<number> {
    const named = await Promise.all(
      this.#gateways.map(async (_, i) => {
        const response = await fetch(`http://${this.control(i)}/metadata/v1/cluster`)
        const { nodes } = (await response.json()) as Discovered
        return nodes.find(({ role }) => role === 'LEADER')?.transaction.port
      })
    )
    if (new Set(named).size > 1) throw new InteropError(`the gateways name several leaders: ${named.join()}`)
    return this.#gateways.findIndex(({ port }) => port === named[0])
  }

  /** Selects the leader of this transaction as the next node to kill. */
  setTarget(xid: string): void {
    this.#target = xid
    this.#readLeaders().catch(() => {})
  }

  async #readLeaders(): Promise<void> {
    const response = await fetch(`http://${this.control(0)}/health/detail`)
    const { fragments } = (await response.json()) as { fragments: { fragment: number; leader: string | null }[] }
    for (const { fragment, leader } of fragments) if (leader !== null) this.#leaders.set(fragment, leader)
  }

  /** Kills the selected node. Returns null if it is dead already or the last one. */
  killTarget(): string | null {
    const name = (this.#target && this.#leaders.get(fragmentOf(this.#target)!)) ?? null
    if (name === null || this.#killed.has(name) || this.#killed.size === NODES.length - 1) return null
    this.#kills.push({ node: name, at: Date.now() })
    this.#killed.set(name, this.#cluster.nodes.get(name)!.process.kill('SIGKILL'))
    return name
  }

  /** Restarts the killed nodes, and waits until no transaction and no lock is left on any replica. */
  async recover(): Promise<void> {
    for (const [name, dead] of this.#killed) {
      await dead
      await this.#node(name)
    }
    this.#killed.clear()
    await this.#cluster.settled()
    await this.#readLeaders()
    let left: unknown[] = []
    await eventually(async () => {
      const all = (await Promise.all([...this.#cluster.nodes.values()].map((node) => node.fragments()))).flat()
      left = all.filter(({ transactions, locks }) => transactions > 0 || locks > 0)
      return left.length === 0
    }).catch((cause) => {
      throw new InteropError(`left over on the nodes: ${JSON.stringify(left)}`, { cause })
    })
  }

  /** Judges the traces that began after `since` (Unix ms). Returns how many of these transactions have one, and all errors. */
  async traces(since: number, xids: ReadonlySet<string>): Promise<{ transactions: number; complaints: string[] }> {
    const judge = () => {
      const traces = [...Map.groupBy(this.#receiver.spans, ({ traceId }) => traceId).values()]
      const spans = traces.filter((trace) => trace.every(({ start }) => start > since)).flat()
      const run = { spans, kills: this.#kills, delay: SPANS_MS }
      return { transactions: stories(run).filter(({ xid }) => xids.has(xid)).length, complaints: complaints(run) }
    }
    // Spans arrive in batches. What is still missing in the end is a finding.
    await eventually(() => {
      const found = judge()
      return found.transactions === xids.size && found.complaints.length === 0
    }).catch(() => {})
    return judge()
  }

  killAll(): void {
    for (const end of this.#ends.splice(0)) end()
  }

  writeLogs(folder: string): void {
    const texts = new Map<string, string>()
    for (const { name, process } of this.#programs) {
      texts.set(name, (texts.get(name) ?? '') + process.stdout + process.stderr)
    }
    for (const [name, text] of texts) writeFileSync(join(folder, `${name}.log`), text)
  }
}
