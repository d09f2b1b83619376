// A closed loop of callers. Every service is connected to every gateway, and a transaction stays with one gateway, as with Java's default balancing by XID.
import type { Address } from '../../../tc-core/base/address.ts'
import type { Runtime } from '../../../tc-core/base/runtime.ts'
import { BranchType, GlobalStatus } from '../../../tc-core/wire/messages/codes.ts'
import * as m from '../../../tc-core/wire/messages/index.ts'
import type { Random } from '../../tc-core/core/random.ts'
import { type Client, connect } from './client.ts'

const SERVICES = ['order', 'stock', 'account']
const TCC_DATA = JSON.stringify({ actionContext: { filler: 'x'.repeat(170) } })
/** As in Java: a registration with a lock conflict is tried so often, so many ms apart. */
const LOCK_TRIES = 30
const LOCK_PAUSE_MS = 10
const LOCK_CONFLICT = 2

/** Without a table, a branch is TCC. Without a key, it locks a random row. */
interface Branch {
  readonly service: number
  readonly table?: string
  readonly key?: string
}

/** By name: the name and the branches of a transaction, for a random number below 64. */
export const WORKLOADS = {
  tcc: () => ['pay', [{ service: 0 }]],
  tables: (n) => [`t${n}`, [{ service: 0, table: `t${n}` }]],
  hot: () => ['deduct', [{ service: 1, table: 'stock' }]],
  order: () => ['order', SERVICES.map((table, service) => ({ service, table }))],
  row: () => ['deduct', [{ service: 1, table: 'stock', key: '1' }]]
} satisfies Record<string, (n: number) => readonly [string, readonly Branch[]]>

export type Workload = keyof typeof WORKLOADS

const resourceOf = (service: number) => `jdbc:mysql://127.0.0.1:3306/${SERVICES[service]}`

export class Load {
  /** Transactions that were committed, those that were not, and registrations that were refused for a lock. */
  readonly counts = { done: 0, failed: 0, refusals: 0 }
  /** In transactions, but counted with every answer: those come more evenly than ends. */
  progress = 0
  running = 0
  #wanted = 0
  #workload: Workload = 'tcc'
  /** For each gateway: the TM, then the RMs. */
  #gateways: Client[][] = []
  readonly #runtime: Runtime
  readonly #random: Random
  readonly #think: () => unknown

  /** @param think resolves when the application has done its own work before a request */
  constructor(runtime: Runtime, random: Random, think: () => unknown) {
    this.#runtime = runtime
    this.#random = random
    this.#think = think
  }

  async connect(addresses: readonly Address[]): Promise<void> {
    const open = async (address: Address, type: number, applicationId: string, resourceIds = '') => {
      const client = connect(this.#runtime, address)
      await client.ask({
        type,
        version: '2.6.0',
        applicationId,
        transactionServiceGroup: 'group',
        extraData: '',
        resourceIds
      })
      return client
    }
    const all = (address: Address) => [
      open(address, m.RegisterTM.code, 'shop'),
      ...SERVICES.map((name, service) => open(address, m.RegisterRM.code, name, resourceOf(service)))
    ]
    this.#gateways = await Promise.all(addresses.map((address) => Promise.all(all(address))))
  }

  close(): void {
    for (const client of this.#gateways.flat()) client.close()
  }

  set(workload: Workload, callers: number): void {
    this.#workload = workload
    this.#wanted = callers
    while (this.running < callers) void this.#call(this.running++)
  }

  async #call(n: number): Promise<void> {
    while (n < this.#wanted)
      this.counts[(await this.#transaction(this.#gateways[n % this.#gateways.length]!)) ? 'done' : 'failed']++
    this.running--
  }

  async #transaction([tm, ...rms]: readonly Client[]): Promise<boolean> {
    const [transactionName, branches] = WORKLOADS[this.#workload](this.#random.below(64))
    await this.#think()
    const { xid } = await tm!.ask({ type: m.GlobalBegin.code, timeout: 60_000, transactionName })
    if (!xid) return false
    const share = 1 / (branches.length + 2)
    this.progress += share
    for (const branch of branches) {
      if (!(await this.#register(rms[branch.service]!, xid, branch))) {
        await tm!.ask({ type: m.GlobalRollback.code, xid, extraData: '' })
        return false
      }
      this.progress += share
    }
    await this.#think()
    this.progress += share
    return (await tm!.ask({ type: m.GlobalCommit.code, xid, extraData: '' })).globalStatus === GlobalStatus.Committed
  }

  async #register(rm: Client, xid: string, { service, table, key }: Branch): Promise<boolean> {
    const fields = table
      ? { branchType: BranchType.AT, lockKey: `${table}:${key ?? this.#random.below(1e9)}`, applicationData: '' }
      : { branchType: BranchType.TCC, lockKey: '', applicationData: TCC_DATA }
    await this.#think()
    for (let tries = 1; ; tries++) {
      const answer = await rm.ask({ type: m.BranchRegister.code, xid, resourceId: resourceOf(service), ...fields })
      if (answer.transactionExceptionCode !== LOCK_CONFLICT) return answer.resultCode === 1
      this.counts.refusals++
      if (tries === LOCK_TRIES) return false
      await this.#runtime.sleep(LOCK_PAUSE_MS)
    }
  }
}
