// Services that run generated orders through restarts and failovers, and note the true times of each.
import { BranchStatus, BranchType, GlobalStatus, ResultCode } from '../../../tc-core/wire/messages/codes.ts'
import { COORDINATOR, formatWork, type WorkPart, withWork } from '../../../tc-core/wire/work-report.ts'
import type { SeataClient } from '../../client/client.ts'
import type { TestContext } from '../../support/context.ts'
import { eventually, realSleep } from '../../support/eventually.ts'
import { connect } from '../../support/processes.ts'

export const MODES = ['TCC', 'XA', 'SAGA_ANNOTATION', 'SAGA'] as const
export const LAUNCHER = 'shop'
const SERVICES = ['stock', 'payment']
const ENGINE = `${LAUNCHER}#default_tx_group`
const GLOBAL_REPORT = 17
const FINAL: readonly number[] = [GlobalStatus.Committed, GlobalStatus.Rollbacked, GlobalStatus.Finished]

export interface Plan {
  readonly mode: (typeof MODES)[number]
  readonly isRollback: boolean
  /** The launcher reports the times of phase one, as the client for Node.js does. */
  readonly reports: boolean
  /** How long each service works in phase one (ms). */
  readonly work: readonly number[]
  /** The last service holds up phase two until this resolves: it answers late, or fails meanwhile. */
  readonly hold?: { readonly until: Promise<unknown>; readonly fails: boolean } | undefined
}

/** All times are Unix ms. */
export interface Period {
  readonly from: number
  readonly to: number
}

export interface Order {
  readonly xid: string
  readonly plan: Plan
  /** From the request until its answer. */
  readonly begin: Period
  /** When the services kept the transaction waiting. */
  readonly busy: (Period & { readonly service: string })[]
  /** When its last work was done, and when its caller had the outcome; 0 if it never had. */
  done: number
  told: number
}

export class Orders {
  readonly all = new Map<string, Order>()
  readonly #t: TestContext
  readonly #clients = new Map<string, SeataClient>()
  /** When each branch got its first call, and which are finished. */
  readonly #called = new Map<string, number>()
  readonly #finished = new Set<string>()
  readonly #released = new Set<string>()

  constructor(t: TestContext) {
    this.#t = t
  }

  /** Connects those that have no connection. @param portOf chooses a process for each */
  async connect(portOf: () => number): Promise<void> {
    for (const applicationId of [LAUNCHER, 'engine', ...SERVICES]) {
      if (this.#clients.get(applicationId)?.socket.destroyed === false) continue
      const service = applicationId === 'engine' ? LAUNCHER : applicationId
      await eventually(async () => {
        const client = await connect(this.#t, { port: portOf(), applicationId: service })
        client.onBranch = ({ xid }, kind) => this.#phaseTwo(xid, service, kind === 'rollback')
        const resource = applicationId === 'engine' ? ENGINE : service
        const registered = applicationId === LAUNCHER ? client.registerTM() : client.registerRM(resource)
        this.#clients.set(applicationId, client)
        return registered.then(Boolean, () => false)
      }, `the connection of ${applicationId}`)
    }
  }

  async #phaseTwo(xid: string, service: string, isRollback: boolean): Promise<number> {
    const order = this.all.get(xid)!
    const { hold } = order.plan
    const key = `${xid} ${service}`
    if (!this.#called.has(key)) this.#called.set(key, Date.now())
    if (hold && service !== SERVICES[0] && !this.#released.has(xid)) {
      if (hold.fails)
        return isRollback
          ? BranchStatus.PhaseTwo_RollbackFailed_Retryable
          : BranchStatus.PhaseTwo_CommitFailed_Retryable
      await hold.until
    }
    if (!this.#finished.has(key))
      order.busy.push({ service, from: this.#called.get(key)!, to: (order.done = Date.now()) })
    this.#finished.add(key)
    return isRollback ? BranchStatus.PhaseTwo_Rollbacked : BranchStatus.PhaseTwo_Committed
  }

  /** Repeats a request until the coordinator has answered it. */
  async #ask<T extends { resultCode?: number }>(name: string, send: (client: SeataClient) => Promise<T>): Promise<T> {
    let answer: T | undefined
    await eventually(async () => {
      answer = await send(this.#clients.get(name)!).catch(() => undefined)
      return answer?.resultCode === ResultCode.Success
    }, `an answer for ${name}`)
    return answer!
  }

  /** Resolves when the coordinator takes requests. */
  async served(): Promise<void> {
    await this.#ask(LAUNCHER, (client) => client.status([...this.all.keys()][0]!))
  }

  /** Resolves when its launcher has an answer to the decision. */
  async run(plan: Plan, onBegun = () => {}): Promise<Order> {
    const { mode, isRollback, reports, work, hold } = plan
    const from = Date.now()
    const { xid } = await this.#ask(LAUNCHER, (client) => client.begin('order', 600_000))
    const order: Order = { xid, plan, begin: { from, to: Date.now() }, busy: [], done: 0, told: 0 }
    this.all.set(xid, order)
    onBegun()
    void hold?.until.then(() => this.#released.add(xid))
    const parts: WorkPart[] = [{ kind: 'own', service: LAUNCHER, ms: 0 }]
    for (const [i, service] of SERVICES.entries()) {
      const asked = Date.now()
      await this.#ask(service, (client) => client.register(xid, service, BranchType[mode]))
      const from = Date.now()
      await realSleep(work[i]!)
      const to = (order.done = Date.now())
      order.busy.push({ service, from, to })
      parts.push({ kind: 'own', service: COORDINATOR, ms: from - asked }, { kind: 'own', service, ms: to - from })
    }
    const extraData = withWork('', reports ? formatWork(parts) : '')
    // The engine of a saga commits by itself, and asks the coordinator to retry a compensation.
    const report = isRollback ? GlobalStatus.RollbackRetrying : GlobalStatus.Committed
    const decision = mode === 'SAGA' ? { type: GLOBAL_REPORT, globalStatus: report } : { type: isRollback ? 9 : 7 }
    const { globalStatus } = await this.#ask(LAUNCHER, (client) => client.request<any>({ ...decision, xid, extraData }))
    if (FINAL.includes(globalStatus)) order.told = Date.now()
    return order
  }
}
