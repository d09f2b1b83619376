// An application with one service. Its callers never retry, and give up as soon as Java's client would.
import type { Address } from '../../tc-core/base/address.ts'
import { every } from '../../tc-core/base/runtime.ts'
import { BranchType, GlobalStatus } from '../../tc-core/wire/messages/codes.ts'
import * as m from '../../tc-core/wire/messages/index.ts'
import { type Client, connect } from '../bench/scale/client.ts'
import type { Machine } from '../bench/scale/machine.ts'
import type { Message } from '../sim/client.ts'

const PATIENCE_MS = 15_000
const ARRIVALS_MS = 50

export class Application {
  committed = 0
  /** How often callers got each error. */
  readonly errors = new Map<string, number>()
  /** Branches that the service has registered, and not finished. */
  owed = 0
  mostOwed = 0
  mode: 'AT' | 'TCC' = 'AT'
  /** Each has its own kind of transaction. */
  tables = 1
  applicationData = ''
  /** So many transactions begin in each second, however many are waiting. */
  rate = 0
  serve = (answer: (failure?: number) => void, _xid: string) => answer()
  readonly #name: string
  readonly #resources: readonly string[]
  readonly #machine: Machine
  readonly #addresses: readonly Address[]
  readonly #tms: Client[]
  #rms: Client[] = []
  #callers = { wanted: 0, running: 0 }
  #rows = 0

  constructor(name: string, machine: Machine, addresses: readonly Address[], resources = 1) {
    this.#name = name
    this.#resources = Array.from({ length: resources }, (_, n) => `${name}-db${n || ''}`)
    this.#machine = machine
    this.#addresses = addresses
    this.#tms = this.#connect(m.RegisterTM.code, name)
    this.startService()
    let due = 0
    every(machine, ARRIVALS_MS, () => {
      for (due += (this.rate * ARRIVALS_MS) / 1000; due >= 1; due--) void this.#order()
    })
  }

  #connect(type: number, applicationId: string): Client[] {
    const serve: typeof this.serve = (answer, xid) =>
      this.serve((failure) => {
        if (!failure) this.owed--
        answer(failure)
      }, xid)
    return this.#addresses.map((address) => {
      const client = connect(this.#machine, address, serve)
      const names = { applicationId, transactionServiceGroup: 'group', resourceIds: this.#resources.join() }
      void client.ask({ type, version: '2.6.0', extraData: '', ...names })
      return client
    })
  }

  startService(): void {
    this.#rms = this.#connect(m.RegisterRM.code, `${this.#name}-service`)
  }

  stopService(): void {
    for (const rm of this.#rms.splice(0)) rm.close()
  }

  /** From now on, the service finishes so many branches a second. */
  slowDown(rate: number): void {
    const { time } = this.#machine.world
    let freeAt = 0
    this.serve = (answer) => {
      freeAt = Math.max(freeAt, time.now) + 1000 / rate
      time.at(Math.ceil(freeAt / ARRIVALS_MS) * ARRIVALS_MS, () => this.#machine.enter(answer))
    }
  }

  /** From now on, each call takes this long, however many there are. */
  delay(ms: number, failureOf: (xid: string) => number | undefined = () => undefined): void {
    this.serve = (answer, xid) => void this.#machine.timer(ms, () => answer(failureOf(xid)))
  }

  /** Each of them begins a transaction when its last one has ended. */
  setCallers(wanted: number): void {
    const callers = this.#callers
    const call = async () => {
      while (callers.running <= callers.wanted) if (!(await this.#order())) await this.#machine.sleep(100)
      callers.running--
    }
    callers.wanted = wanted
    while (callers.running < wanted) {
      callers.running++
      void call()
    }
  }

  async #order(): Promise<boolean> {
    const xid = await this.begin()
    const isCommitted = xid !== null && (await this.end(xid, m.GlobalCommit.code)) === GlobalStatus.Committed
    if (isCommitted) this.committed++
    return isCommitted
  }

  /** Resolves with the XID of a transaction that has its branch, or with null. */
  async begin(): Promise<string | null> {
    const table = `table${this.#machine.below(this.tables)}`
    const { xid } = await this.#ask(this.#tms, { type: m.GlobalBegin.code, timeout: 60_000, transactionName: table })
    if (!xid) return null
    const lockKey = this.mode === 'AT' ? `${table}:${++this.#rows}` : ''
    const resourceId = this.#resources[this.#rows % this.#resources.length]
    const branch = { branchType: BranchType[this.mode], resourceId, lockKey, applicationData: this.applicationData }
    if ((await this.#ask(this.#rms, { type: m.BranchRegister.code, xid, ...branch })).resultCode !== 1) {
      await this.end(xid, m.GlobalRollback.code)
      return null
    }
    this.mostOwed = Math.max(this.mostOwed, ++this.owed)
    return xid
  }

  async end(xid: string, type: number): Promise<number | undefined> {
    const { globalStatus } = await this.#ask(this.#tms, { type, xid, extraData: '' })
    if (type === m.GlobalCommit.code && globalStatus !== GlobalStatus.Committed) this.#failed('not committed')
    return globalStatus
  }

  async #ask(clients: readonly Client[], message: Message): Promise<Partial<Message>> {
    const since = this.#machine.steady()
    const answer = (await clients[this.#machine.below(clients.length || 1)]?.ask(message)) ?? { msg: 'no service' }
    if (this.#machine.steady() - since > PATIENCE_MS) return this.#failed('no answer in time')
    return 'resultCode' in answer && answer.resultCode === 1 ? answer : this.#failed(answer.msg)
  }

  #failed(message: string): object {
    const text = message.replace(/\d+/g, 'N')
    this.errors.set(text, (this.errors.get(text) ?? 0) + 1)
    return {}
  }
}
