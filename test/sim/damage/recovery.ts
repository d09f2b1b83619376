// Runs accept-loss, often with a kill in the middle, and judges its plan and the servers afterwards:
// 1. A decision that an intact record, the history or a report has is continued. Its caller hears it again, its known
//    branches get it, and its rows are free after a commit, but locked during a rollback.
// 2. If any record is lost, every other transaction with a trace is listed as unknown. One without calls a person.
// 3. A transaction that is said to need nothing is finished in all its branches.
// 4. If a person is needed, the servers start on hold.

import { inflateSync } from 'node:zlib'
import { acceptLoss } from '../../../tc-core/backup/loss/accept-loss.ts'
import { needsPerson, type Plan } from '../../../tc-core/backup/loss/plan.ts'
import { Reader } from '../../../tc-core/base/bytes.ts'
import { type HaltReport, unpackTransactions } from '../../../tc-core/cluster/metadata/halt.ts'
import { type Effect, readEffect } from '../../../tc-core/core/model/effects.ts'
import { numberIn } from '../../../tc-core/replication/keys.ts'
import { decodeRecord } from '../../../tc-core/replication/record.ts'
import type { Storage } from '../../../tc-core/storage/common/port.ts'
import { BranchType } from '../../../tc-core/wire/messages/codes.ts'
import { fragmentOf } from '../../../tc-core/wire/xid.ts'
import { ANN, endHold, operationsOf } from '../../support/hold.ts'
import { syncPacker } from '../../support/sync-packer.ts'
import { Breach } from '../../tc-core/core/judge.ts'
import type { Random } from '../../tc-core/core/random.ts'
import { TIMED_OUT_MS } from '../kv.ts'
import type { Deployment } from './deployment.ts'
import type { Order, Orders } from './orders.ts'

const [BEGUN, BRANCH_ADDED, STATUS_CHANGED, ENDED] = [1, 2, 5, 7]
/** Two rounds of retries. */
const FINISH_MS = 11_000

/** What the store still has of an order. */
interface Trace {
  readonly hasDecision: boolean
  readonly hasBegin: boolean
  readonly branches: ReadonlySet<bigint>
}

export class Recovery {
  readonly #site: Deployment
  readonly #orders: Orders
  readonly #random: Random
  readonly #traces = new Map<Order, Trace>()
  #plan!: Plan
  #needsHold = false
  #paused: readonly string[] = []

  constructor(site: Deployment, orders: Orders, random: Random) {
    this.#site = site
    this.#orders = orders
    this.#random = random
  }

  /** Call it while no server runs. Resolves with the first plan, whose list the operator has saved. */
  async accept(): Promise<Plan> {
    // A write of a killed server that arrives after the plan rightly ends the command.
    await this.#site.outside.sleep(this.#site.kv.callMs + TIMED_OUT_MS)
    const before = new Map(this.#site.kv.values)
    // The command writes records of its own, which are no loss.
    const records = [...this.#site.records]
    const plans: Plan[] = []
    const isKilled = await this.#run(plans, this.#random.next() < 0.7 ? this.#random.below(12) : Infinity)
    if (isKilled) await this.#run(plans, Infinity)
    if (!plans[0]) throw new Breach('accept-loss finds no loss')
    this.#plan = plans[0]
    // A repeated command cannot know what the interrupted one has found, so it may hold although that one did not.
    this.#needsHold = plans.some(({ loss }) => needsPerson(loss))
    if (plans[1] && needsPerson(plans[0].loss) && !needsPerson(plans[1].loss))
      throw new Breach('the repeated command calls no person')
    this.#judgePlan(before, records)
    if (await acceptLoss({ ...this.#site.tool, packer: syncPacker, by: 'test', agree: async () => {} }))
      throw new Breach('accept-loss finds a further loss')
    return this.#plan
  }

  /** Resolves with true if the command was killed, which it is after so many writes. */
  async #run(plans: Plan[], writes: number): Promise<boolean> {
    const { first, further, ...tool } = this.#site.tool
    let left = Infinity
    const mortal = (storage: Storage): Storage => ({
      ...storage,
      lane(name) {
        const lane = storage.lane(name)
        const write = <T>(call: () => Promise<T>) => (left-- > 0 ? call() : Promise.reject('killed'))
        return {
          ...lane,
          set: (...args) => write(() => lane.set(...args)),
          setIfAbsent: (...args) => write(() => lane.setIfAbsent(...args)),
          delete: (...args) => write(() => lane.delete(...args))
        }
      }
    })
    const agree = async (plan: Plan) => {
      plans.push(plan)
      left = writes
    }
    const stores = { first: mortal(first), further: async () => (await further()).map(mortal) }
    const result = await acceptLoss({ ...tool, ...stores, packer: syncPacker, by: 'test', agree }).catch((error) =>
      error === 'killed' ? error : Promise.reject(error)
    )
    return result === 'killed'
  }

  #judgePlan(values: ReadonlyMap<string, Buffer>, records: readonly [string, Buffer][]): void {
    const { loss, fragments } = this.#plan
    const effects: Effect[] = []
    const isKept = (key: string, bytes: Buffer) =>
      values.get(key)?.equals(bytes) || numberIn(key) <= fragments[Number(/:(\d+)}/.exec(key)![1])]!.has
    for (const [key, bytes] of records) {
      if (!isKept(key, bytes)) continue
      for (const r = new Reader(decodeRecord(bytes, numberIn(key), key).payload); r.left > 0;)
        effects.push(readEffect(r))
    }
    const history = [...values].flatMap(([key, bytes]) => (key.includes(':h:') ? linesOf(bytes) : [])).join()
    const reported = [...values]
      .flatMap(([key, note]) => (key.endsWith(':halt') ? reportsOf(note) : []))
      .flatMap(({ fragments }) => fragments)
      // Like its records, the report of a home has only the locks of another fragment's transaction.
      .flatMap((known) => unpackTransactions(known).filter(([xid]) => fragmentOf(xid) === known.fragment))

    const isWhole = records.every(([key, bytes]) => isKept(key, bytes))

    for (const order of this.#orders.all) {
      const { xid, decision } = order
      const own = effects.filter((effect) => effect.xid === xid && effect.type !== 8)
      const told = reported.filter(([one]) => one === xid)
      const verdict = loss.transactions.find((one) => one.xid === xid)
      if (verdict && verdict.outcome !== 'unknown' && verdict.outcome !== decision)
        throw new Breach(`accept-loss misreports ${xid}`)
      const hasDecision =
        own.some(({ type }) => type === STATUS_CHANGED || type === ENDED) ||
        told.some(([, , status]) => status > 1) ||
        history.includes(`"${xid}"`)
      // A home's record of a release is a trace in another fragment only.
      const hasTrace = own.some(({ type }) => type !== 6) || told.length > 0 || verdict !== undefined
      if (!hasTrace && !hasDecision && !needsPerson(loss)) throw new Breach(`${xid} is lost, and no person is called`)
      if (hasTrace && !hasDecision && !isWhole && verdict?.needs !== 'outcome')
        throw new Breach(`${xid} is not listed as unknown`)
      // The engine of a saga may turn a rollback into a commit.
      const isFinal = hasDecision && !(order.isSaga && order.decision === 'rollback')
      if (isFinal && verdict?.needs === 'outcome') throw new Breach(`the decision of ${xid} is overlooked`)
      order.isExcused = !hasDecision
      const branches = new Set(own.flatMap((effect: any) => (effect.type === BRANCH_ADDED ? effect.branchId : [])))
      const hasBegin = own.some(({ type }) => type === BEGUN)
      if (hasTrace) this.#traces.set(order, { hasDecision, hasBegin, branches })
    }
  }

  /** Call it when the servers run again. The undecided transactions stay paused. */
  async endHold(): Promise<void> {
    if (!this.#needsHold) return
    this.#paused = await endHold(this.#operations).catch(({ message }) => Promise.reject(new Breach(message)))
    for (const order of this.#orders.all) order.isPaused = this.#paused.includes(order.xid)
  }

  get #operations() {
    const { parts, machine } = this.#site.servers[0]!
    return operationsOf(parts.links, machine)
  }

  /** Call it after `endHold`. It ends all orders. */
  async check(): Promise<void> {
    const orders = this.#orders
    const { outside } = this.#site
    await outside.sleep(1_500)
    for (const [order, trace] of this.#traces) await this.#checkDecision(order, trace)
    for (const xid of this.#paused) await this.#operations.act({ action: 'declare', xid, outcome: 'rolled-back' }, ANN)
    for (const order of orders.all) {
      if (order.isExcused) await orders.end(order, 'rollback')
      order.isStuck = false
    }
    await outside.sleep(FINISH_MS)
    for (const [order, trace] of this.#traces) this.#checkBranches(order, trace)
    for (const { xid, branches } of orders.all)
      for (const { row } of branches) if (row && !(await orders.isFree(row))) throw new Breach(`${xid} keeps ${row}`)
    orders.all.length = 0
  }

  async #checkDecision(order: Order, { hasDecision, branches }: Trace): Promise<void> {
    const { xid, decision } = order
    if (hasDecision) {
      const heard = await this.#orders.end(order, decision!)
      if (!heard.toLowerCase().includes(decision!)) throw new Breach(`the ${decision} of ${xid} is answered ${heard}`)
    }
    for (const { id, row, isFinished } of order.branches) {
      const isLocked = branches.has(id) && !isFinished && (hasDecision ? decision === 'rollback' : !decision)
      const isFree = hasDecision && decision === 'commit'
      if (row && (isLocked || isFree) && (await this.#orders.isFree(row)) !== isFree)
        throw new Breach(`the row ${row} of ${xid} is ${isFree ? 'still locked' : 'free'}`)
    }
  }

  #checkBranches({ xid, isSaga, decision, branches }: Order, trace: Trace): void {
    const needs = this.#plan.loss.transactions.find((one) => one.xid === xid)?.needs ?? 'nothing'
    for (const { id, type, isFinished } of branches) {
      const isKnown = isSaga ? trace.hasBegin : trace.branches.has(id)
      // The commit of AT only deletes an undo log.
      const isNeeded = needs === 'nothing' && !(type === BranchType.AT && decision === 'commit')
      if (!isFinished && (isKnown || isNeeded)) throw new Breach(`the branch ${id} of ${xid} gets no ${decision}`)
    }
  }
}

/** Of a damaged or replaced segment, there are none. */
function linesOf(segment: Buffer): string[] {
  try {
    return [String(inflateSync(segment.subarray(5 + segment.readUInt32BE(1))))]
  } catch {
    return []
  }
}

function reportsOf(note: Buffer): HaltReport[] {
  try {
    return JSON.parse(String(note)).filter(({ fragments }: HaltReport) => Array.isArray(fragments))
  } catch {
    return []
  }
}
