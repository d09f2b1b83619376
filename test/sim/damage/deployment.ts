// Servers on one simulated store that behaves like one of the real engines. Each has a node and a gateway.

import { buildPeer, type PeerParts } from '../../../plugin/backend/peer-parts.ts'
import { DEFAULT_LIMITS } from '../../../tc-core/base/limits.ts'
import { storedKey } from '../../../tc-core/cluster/metadata/stored-key.ts'
import { transientName } from '../../../tc-core/cluster/metadata/transient.ts'
import { HistorySettings } from '../../../tc-core/history/settings.ts'
import { ClusterNode } from '../../../tc-core/node/cluster-node.ts'
import { CountedNames } from '../../../tc-core/telemetry/counted-names.ts'
import { Tracing } from '../../../tc-core/telemetry/tracing.ts'
import { syncPacker } from '../../support/sync-packer.ts'
import { Breach } from '../../tc-core/core/judge.ts'
import type { Random } from '../../tc-core/core/random.ts'
import { Kv, NORMAL } from '../kv.ts'
import { Machine } from '../machine.ts'
import type { DamageRule } from '../mutations.ts'
import { Network } from '../network.ts'
import { packOften } from '../packing.ts'
import { SqlStore } from '../peers/sql-store.ts'
import { SimStores } from '../stores.ts'
import { Time } from '../time.ts'

/** `several`: two stores like etcd. `embedded` has one server, and the others two. */
export const FLAVORS = ['sql', 'etcd', 'redis', 'embedded', 'several'] as const
export type Flavor = (typeof FLAVORS)[number]

export const RULES = { fragments: 2, lockParts: 1, replicas: 3 }

export const START_MS = 8_000

export interface Server {
  readonly machine: Machine
  readonly node: ClusterNode
  readonly parts: PeerParts
  /** What has ended its start. */
  failure?: string
}

export class Deployment {
  readonly time = new Time()
  readonly kv: Kv
  readonly flavor: Flavor
  readonly servers: Server[] = []
  readonly places: number[]
  /** All records that the fragments have ever written, as they were written. */
  readonly records = new Map<string, Buffer>()
  /** For clients and tools. */
  readonly outside: Machine
  readonly #network: Network
  readonly #random: Random
  readonly #stores: SimStores
  readonly #snapshotRecords: number
  without: DamageRule | undefined
  trace = (_line: string) => {}
  #starts = 0

  constructor(flavor: Flavor, random: Random, snapshotRecords: number) {
    this.flavor = flavor
    this.#random = random
    this.#snapshotRecords = snapshotRecords
    this.#network = new Network(this.time, random)
    this.kv = new Kv(
      this.#network,
      random,
      flavor !== 'sql' && (flavor !== 'redis' || random.next() < 0.5),
      (key, value) => {
        if (/:\d+}:e:/.test(key)) this.records.set(key, value)
      }
    )
    this.kv.conditions = { ...NORMAL, late: 0 }
    this.kv.embedded = flavor === 'embedded'
    if (flavor === 'redis') this.kv.anchors = 'afterwards'
    this.#stores = new SimStores(this.kv, flavor === 'several', undefined)
    this.places = flavor === 'embedded' ? [0] : [0, 1]
    this.outside = new Machine('outside', '10.2.0.1', this.#network, random)
  }

  get addresses() {
    return this.places.map((place) => ({ host: `10.1.0.${place + 1}`, port: 8091 }))
  }

  storesOf(machine: Machine) {
    return this.flavor === 'sql'
      ? { storage: new SqlStore(this.kv, machine, 1).storage, stores: [] }
      : this.#stores.of(machine)
  }

  async start(place: number): Promise<void> {
    const isPeer = this.flavor === 'sql'
    const name = isPeer ? `shop${++this.#starts}` : `node${place}`
    const { host, port } = this.addresses[place]!
    const machine = new Machine(name, host, this.#network, this.#random)
    const info = (fields: object, text: string) =>
      this.trace(`${name}: ${text} ${JSON.stringify(fields, (_, it) => (it instanceof Error ? it.message : it))}`)
    const stores = this.storesOf(machine)
    const access = { lane: stores.storage.lane('meta'), sleep: (ms: number) => machine.sleep(ms) }
    const key = isPeer ? await storedKey({ ...access, onTrouble() {}, abandoned: () => false }, 'sim') : ''
    const common = { cluster: 'sim', key, logger: { debug() {}, info, warn: info, error: info }, runtime: machine }
    const node = new ClusterNode({
      ...common,
      ...stores,
      name: isPeer ? transientName(name) : name,
      host,
      port: 9091,
      rules: RULES,
      hasStoredKey: isPeer,
      snapshots: { records: this.#snapshotRecords },
      settings: { retryPeriod: 5_000 },
      historySettings: new HistorySettings({ days: 1, bytes: 2 ** 30, fragments: 2, packer: syncPacker }),
      tracing: new Tracing({ provider: null, names: new CountedNames() }),
      without: this.without
    })
    const parts = buildPeer(node, { ...common, name, nodes: [`${host}:9091`] })
    const gateway = parts.createGateway({ ...common, host, port, nearRows: false, limits: DEFAULT_LIMITS })
    const server: Server = (this.servers[place] = { machine, node, parts })
    await Promise.all([node.listen(), gateway.listen()])
    node.start(`${host}:7191`).then(
      () => parts.start(new AbortController().signal),
      (error) => (server.failure = error.message)
    )
  }

  async stop(place: number, isOrderly: boolean): Promise<void> {
    const { node, machine } = this.servers[place]!
    if (isOrderly) await node.stop(2_000)
    machine.kill()
  }

  async startAll(): Promise<void> {
    for (const place of this.places) await this.start(place)
    if (!(await this.within(2 * START_MS, () => this.troubles.length === 0)))
      throw new Breach(`a whole store is refused: ${this.troubles.join('; ')}`)
  }

  async stopAll(isOrderly: boolean): Promise<void> {
    for (const place of this.places) await this.stop(place, isOrderly)
    await this.outside.sleep(100)
  }

  /** What backup and accept-loss need. */
  get tool() {
    const { storage, stores } = this.storesOf(this.outside)
    return { cluster: 'sim', first: storage, further: async () => stores, clock: this.outside }
  }

  /** Lets the time pass until `work` is done. */
  async run<T>(work: () => Promise<T>): Promise<T> {
    const heal = packOften(this.#random, undefined, undefined)
    let isOver = false
    const result = work().finally(() => (isOver = true))
    result.catch(() => {})
    await this.time.run(() => isOver || this.time.now > 300_000).finally(heal)
    if (!isOver) throw new Breach('the run does not end')
    return result
  }

  /** What the servers say is wrong. */
  get troubles(): string[] {
    return this.servers.flatMap(({ parts, node, failure }) => [
      ...(failure ? [failure] : parts.troubles()),
      ...node.health.stores.flatMap(({ trouble }) => trouble ?? [])
    ])
  }

  /** As its readiness probe answers. */
  isReady(place: number): boolean {
    const { parts, node } = this.servers[place]!
    if (this.flavor !== 'sql') return node.troubles.length === 0 && parts.troubles().length === 0
    return parts.whyNoClients() === null && parts.servesAnyway()
  }

  async within(ms: number, isTrue: () => boolean): Promise<boolean> {
    for (const until = this.time.now + ms; !isTrue() && this.time.now < until;) await this.outside.sleep(100)
    return isTrue()
  }
}
