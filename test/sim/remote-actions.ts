// Services on Java 1.6 with TCC actions. `orders` registers the branches of `reserve`, which only `stock` offers, as
// over Dubbo. `tickets` and `points` each have an action `hold` of their own. Services stop between the two phases.
import { BranchStatus, BranchType } from '../../tc-core/wire/messages/codes.ts'
import { BranchCommit, BranchRegister } from '../../tc-core/wire/messages/index.ts'
import { Breach } from '../tc-core/core/judge.ts'
import type { Random } from '../tc-core/core/random.ts'
import { Connection, type ConnectionOptions, type Message } from './client.ts'
import type { Judges } from './judges.ts'
import type { Machine } from './machine.ts'
import type { App } from './workload.ts'

/** Without faults, every node knows after this time which services are connected (ms). */
const SETTLE_MS = 100

/** The services that finish the branches. */
export const PROVIDERS = [
  { applicationId: 'stock', resources: ['reserve'] },
  { applicationId: 'tickets', resources: ['hold'] }
]

interface Options {
  readonly machine: Machine
  readonly gateways: ConnectionOptions['gateways']
  readonly judges: Judges
  readonly random: Random
  /** It begins and ends the transactions. */
  readonly tm: App
}

export class RemoteActions {
  readonly #options: Options
  readonly #running = new Map<string, Connection>()
  #branches = 0

  constructor(options: Options) {
    this.#options = options
  }

  async loop(): Promise<void> {
    const { machine, tm } = this.#options
    tm.busy++
    this.#start('orders')
    this.#start('points', 'hold')
    do {
      for (const { applicationId, resources } of PROVIDERS) this.#start(applicationId, ...resources)
      await machine.sleep(SETTLE_MS)
      if (!tm.stopping) await this.#transaction()
    } while (!tm.stopping || !this.#running.has('stock'))
    tm.busy--
  }

  async #transaction(): Promise<void> {
    const { machine, judges, random, tm } = this.#options
    const xid = await tm.begin(2_000)
    if (!xid) return
    const branches = [
      () => this.#register(xid, 'orders', 'reserve', 'stock'),
      () => this.#register(xid, 'tickets', 'hold', 'tickets')
    ]
    for (const register of random.next() < 0.5 ? branches : branches.reverse()) await register()
    // Amid faults, a leader may not know of a service, so only calm runs demand these two protections.
    const isKnown = judges.isCalm
    if (isKnown && (await this.#register(xid, 'orders', 'hold', 'tickets')))
      throw new Breach(`${xid} has a branch of a remote action that two applications offer`)
    if (random.next() < 0.5) return void (await tm.end(xid, random.pick(['commit', 'rollback'] as const)))
    this.#stop('stock')
    this.#stop('tickets')
    // It is starting again, and does not offer its action yet.
    this.#start('tickets')
    if (isKnown) this.#start('newcomer', 'reserve')
    await machine.sleep(random.below(SETTLE_MS))
    await tm.end(xid, random.pick(['commit', 'rollback'] as const))
    await machine.sleep(random.below(600))
    this.#stop('newcomer')
    this.#stop('tickets')
  }

  /** @param provider only this application may get the branch's phase two */
  async #register(xid: string, service: string, resourceId: string, provider: string): Promise<boolean> {
    const { judges } = this.#options
    const applicationData = `${provider} ${++this.#branches}`
    const branch = { xid, branchType: BranchType.TCC, resourceId, lockKey: '', applicationData }
    judges.history.asks(applicationData, [])
    const answer = await new Promise<Message | null>((resolve) =>
      this.#running.get(service)!.request({ type: BranchRegister.code, ...branch }, resolve)
    )
    if (answer?.resultCode === 1) judges.registered(xid, answer.branchId, [])
    return answer?.resultCode === 1
  }

  #start(applicationId: string, ...resources: string[]): void {
    if (this.#running.has(applicationId)) return
    const { machine, gateways, judges } = this.#options
    const called: ConnectionOptions['called'] = ({ type, xid, branchId, applicationData }, answer) => {
      const [provider] = applicationData.split(' ')
      if (provider !== applicationId) throw new Breach(`${xid}: ${applicationId} is called for a branch of ${provider}`)
      const kind = type === BranchCommit.code ? 'commit' : 'rollback'
      judges.called(kind, xid, branchId, true)
      answer(kind === 'commit' ? BranchStatus.PhaseTwo_Committed : BranchStatus.PhaseTwo_Rollbacked)
    }
    const options = { applicationId, version: '1.6.1', resources, gateways, called, unanswered: () => {} }
    this.#running.set(applicationId, new Connection(machine, options))
  }

  #stop(applicationId: string): void {
    this.#running.get(applicationId)?.close()
    this.#running.delete(applicationId)
  }
}
