// An operator who acts on transactions at random: also where it makes no sense, with every leader, and without waiting for answers. After the last fault
// the operator lets everything come to its end.
import { Reader, Writer } from '../../tc-core/base/bytes.ts'
import type { LockHomes } from '../../tc-core/homes/lock-homes.ts'
import type { LinkRequest } from '../../tc-core/link/contract.ts'
import { ACTIONS, type Action, type ActionName, type ActionPlan, stageOf } from '../../tc-core/operator/operator.ts'
import { readBody, writeBody } from '../../tc-core/wire/messages/index.ts'
import { clientOf } from '../tc-core/core/harness.ts'
import type { Random } from '../tc-core/core/random.ts'
import type { Cluster } from './cluster.ts'
import { QUICK } from './faults.ts'
import type { Logged, LoggedBranch } from './history.ts'
import type { Judges } from './judges.ts'
import { rowOf } from './names.ts'

const DIALECT = { version: 1, shortMsg: false } as const
const CLIENT = clientOf('2.6.0', 'operator')
/** Longest pause between two actions (ms), and how long a transaction is left alone in the end. */
const PAUSE_MS = 120
const AGAIN_MS = 300
/** The newest transactions are acted on, because most of them are live. */
const NEWEST = 12

export interface RepairsOptions {
  readonly cluster: Cluster
  readonly homes: LockHomes
  readonly judges: Judges
  readonly random: Random
  trace(text: string): void
}

export class Repairs {
  readonly #options: RepairsOptions
  /** Only lets transactions end. */
  finishing = false
  readonly #acted = new Map<string, number>()
  #reasons = 0
  /** In some runs there are no faults, or only those that delay no messages: then the judges know more. Undefined: any. */
  readonly faults: readonly string[] | undefined
  readonly counts: Partial<Record<ActionName, number>> = {}

  constructor(options: RepairsOptions) {
    this.#options = options
    const chance = options.random.next()
    this.faults = chance < 0.2 ? [] : chance < 0.5 ? QUICK : undefined
  }

  begin(): void {
    const { random, cluster } = this.#options
    cluster.network.time.after(10 + random.below(PAUSE_MS), () => {
      if (this.finishing) this.#finish()
      else this.#act()
      this.begin()
    })
  }

  #act(): void {
    const { random, judges } = this.#options
    const live = [...judges.history.transactions.values()].slice(-5 * NEWEST).filter(({ ended }) => !ended)
    if (live.length === 0) return
    // Most actions are for the few that are stuck.
    const stuck = live.filter((transaction) => ['paused', 'failed'].includes(stageOf(statusOf(transaction))))
    const chosen = random.pick(stuck.length > 0 && random.next() < 0.7 ? stuck : live.slice(-NEWEST))
    const action = random.pick(ACTIONS)
    // An open transaction is seldom rolled back, or few would get further.
    if (action === 'rollback' && random.next() < 0.8) return
    const branches = [...chosen.branches.values()]
    if (action === 'mark') return this.#mark(chosen, random.next() < 0.7 ? branches : [])
    const rows = branches.flatMap((branch) => branch.rows)
    if (action !== 'release') return this.request({ action, xid: chosen.xid })
    if (rows.length === 0) return
    const { resourceId, table, pk } = rowOf(random.pick(rows))
    this.request({ action, xid: chosen.xid, row: { resource: resourceId, table, key: pk } })
  }

  #mark({ xid, decision }: Logged, branches: readonly LoggedBranch[]): void {
    const { random } = this.#options
    const isRight = random.next() < 0.9
    const outcome = (decision === 'commit') === isRight ? 'committed' : 'rolled-back'
    const branch = branches.length > 0 ? { branch: String(random.pick(branches).branchId) } : {}
    this.request({ action: 'mark', xid, outcome, ...branch })
  }

  #finish(): void {
    const { judges, cluster, random } = this.#options
    const { now } = cluster.network.time
    for (const transaction of judges.history.transactions.values()) {
      const stage = stageOf(statusOf(transaction))
      const { xid, ended } = transaction
      if (ended || (stage !== 'paused' && stage !== 'failed') || now < (this.#acted.get(xid) ?? 0) + AGAIN_MS) continue
      this.#acted.set(xid, now)
      const chance = random.next()
      if (chance < 0.2) this.request({ action: 'give-up', xid })
      else if (chance < 0.4) this.#mark(transaction, [])
      else this.request({ action: stage === 'paused' ? 'resume' : 'retry', xid })
    }
  }

  /** Sends the action to the leader of its fragment. */
  request(action: Action): void {
    const { cluster, judges, homes, trace } = this.#options
    const { xid, row } = action
    const own = judges.history.transactions.get(xid)!.fragment
    const home = row ? homes.of(row.resource, row.table, row.key) : own
    const fragment = home < 0 ? own : home
    const slot = cluster.leaderOf(fragment)
    const refused = judges.excuses.requested(action)
    const w = new Writer(512)
    const actor = { by: 'ann', reason: `reason ${++this.#reasons}` }
    writeBody(w, { type: 1001, json: JSON.stringify({ ask: 'act', action, actor }) } as { type: number }, DIALECT)
    const what = JSON.stringify(action)
    const request: LinkRequest = {
      ...{ client: CLIENT, fragment, dialect: DIALECT, codec: 1, bytes: w.bytes, start: 0, end: w.pos },
      ...{ proposed: '', idempotencyKey: 0n, isRetry: false, waited: 0, keep: () => {} },
      answer: (body) => {
        const answer = readBody(new Reader(body), DIALECT) as { type: number; json?: string }
        if (answer.type !== 1002) return
        const plan = JSON.parse(answer.json!) as ActionPlan
        trace(`the operator hears of ${what}: ${JSON.stringify(plan.refused ?? plan.status)}`)
        if (plan.refused) return refused()
        // In an event of its own, because this one belongs to the leader, which would stop.
        cluster.network.time.after(0, () => judges.operated(xid, actor.reason))
        this.counts[action.action] = (this.counts[action.action] ?? 0) + 1
      },
      refuse: (reason) => {
        trace(`the operator's ${what} is refused: ${reason}`)
        if (reason === 'unavailable') refused()
      }
    }
    trace(`the operator wants ${what}`)
    slot.machine.enter(() => slot.process?.fragment(fragment)?.request(request))
  }
}

function statusOf({ statuses }: Logged): number {
  return statuses.at(-1)!.status
}
