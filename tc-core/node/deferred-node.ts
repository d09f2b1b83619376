// The node of this process, as the gateway sees it. Until the store is open it has no fragments, and requests are
// parked.

import { withoutLogin } from '../base/secrets.ts'
import { asTrouble, type StoreFailure } from '../base/store-failure.ts'
import { UNOPENED } from '../cluster/stores/store-health.ts'
import type { TableHomes } from '../homes/table-homes.ts'
import type { Client, Downstream, LinkRequest, Upstream } from '../link/contract.ts'
import type { GroupRecord } from '../link/group-state.ts'
import { troublesOf } from '../replica/common/fragment-health.ts'
import { kindOfError, type Lane, type Storage } from '../storage/common/port.ts'
import { type NodeHealth, SingleNode, type SingleNodeOptions } from './single-node.ts'
import { LEFT_TO_OTHER } from './vacancy.ts'

const NONE: readonly number[] = []

export class DeferredNode implements Upstream {
  downstream: Downstream | null = null
  readonly #options: SingleNodeOptions & { readonly kv: string }
  #node: SingleNode | null = null
  #opening: Promise<void> | null = null
  #failure: StoreFailure | null = null
  /** The store, while this process waits for it and another one leads. */
  #leftToOther: Storage | null = null
  readonly #stopping = new AbortController()

  /** These calls wait until the store is open. */
  readonly groups: GroupRecord = {
    change: async (change) => (await this.#opened()).groups.change(change),
    openTransactions: async (groups) => (await this.#opened()).groups.openTransactions(groups)
  }

  /** For notes that belong to no fragment. These calls fail until the store is open. */
  readonly notes: Pick<Lane, 'get' | 'set'> = {
    get: async (key) => this.#notesLane().get(key),
    set: async (key, value) => this.#notesLane().set(key, value)
  }
  #notes: Lane | undefined

  constructor(options: SingleNodeOptions & { readonly kv: string }) {
    this.#options = options
  }

  /** Opens the store; rejects with SEATA_STORE_OPEN_FAILED. Waits for a store that does not answer. */
  open(): Promise<void> {
    return (this.#opening ??= this.#open())
  }

  async #open(): Promise<void> {
    const { signal } = this.#stopping
    let node: SingleNode
    try {
      const onRetry = (failure: StoreFailure) => {
        this.#failure = failure
      }
      node = await SingleNode.open({
        ...this.#options,
        signal,
        onRetry,
        onOther: (storage) => (this.#leftToOther = storage)
      })
    } catch (error) {
      if (signal.aborted) return
      this.#failure = { message: (error as Error).message, kind: kindOfError(error) ?? 'other' }
      throw error
    }
    this.#leftToOther = null
    this.#notes = undefined
    if (signal.aborted) return node.stop(0)
    node.downstream = this.downstream
    this.#node = node
    this.downstream?.fragmentsChanged()
  }

  get #trouble(): string {
    return this.#failure?.message ?? (this.waitsBesideOther ? LEFT_TO_OTHER : 'the store is being opened')
  }

  #notesLane(): Lane {
    this.#notes ??= (this.#node ?? this.#leftToOther)?.lane('notes')
    if (!this.#notes) throw new Error(this.#trouble)
    return this.#notes
  }

  async #opened(): Promise<SingleNode> {
    await this.open()
    if (!this.#node) throw new Error(this.#trouble)
    return this.#node
  }

  /**
   * Resolves when every fragment serves, or is found to be unable to: see `health`. The time depends on the length of
   * the log.
   */
  async start(): Promise<void> {
    await this.open()
    await this.#node?.start()
  }

  async stop(ms: number): Promise<void> {
    this.#stopping.abort()
    await this.#node?.stop(ms)
  }

  get health(): NodeHealth {
    if (this.#node) return this.#node.health
    const stores = this.#failure ? [{ ...UNOPENED, url: this.store, ...asTrouble(this.#failure) }] : []
    return { ok: false, store: this.store, storeId: '', stores, fsyncs: null, fragments: [] }
  }

  get isDeposed(): boolean {
    return this.#node?.isDeposed ?? false
  }

  get whyNotDurable(): string | null {
    return (this.#node ?? this.#leftToOther)?.whyNotDurable ?? null
  }

  get waitsBesideOther(): boolean {
    return this.#leftToOther !== null
  }

  /** What is wrong, in words. */
  get troubles(): string[] {
    return this.#node ? troublesOf(this.#node.health.fragments) : [this.#trouble]
  }

  /** The URL of the store, without secrets. */
  get store(): string {
    return this.#node?.store ?? withoutLogin(this.#options.kv)
  }

  request(request: LinkRequest): void {
    if (this.#node) this.#node.request(request)
    else request.refuse('unavailable')
  }

  rmServes(client: Client, resourceIds: readonly string[]): void {
    this.#node?.rmServes(client, resourceIds)
  }

  rmDrops(): void {}

  clientGone(_client: Client): void {}

  openFragments(client: Client, all = false): readonly number[] {
    return this.#node?.openFragments(client, all) ?? NONE
  }

  serves(fragment: number): boolean {
    return this.#node?.serves(fragment) ?? false
  }

  exists(fragment: number): boolean {
    return this.#node?.exists(fragment) ?? false
  }

  get listed(): Upstream['listed'] {
    return this.#node?.listed
  }

  get tableHomes(): TableHomes | null {
    return this.#node?.tableHomes ?? null
  }
}
