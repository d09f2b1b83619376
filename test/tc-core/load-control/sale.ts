// A flash sale on virtual time: the real load control between models of Java's client, the database's queue for a row, and the global lock.

import { OWN_DIALECT } from '../../../tc-core/base/fields.ts'
import type { Clock } from '../../../tc-core/base/runtime.ts'
import { ListedNames } from '../../../tc-core/base/transaction-names.ts'
import type { LinkRequest } from '../../../tc-core/link/contract.ts'
import { GATEWAY_CLIENT } from '../../../tc-core/link/own-requests.ts'
import { LoadControl } from '../../../tc-core/load-control/load-control.ts'
import { exceptionOrdinal } from '../../../tc-core/wire/messages/codes.ts'
import { BranchRegister, GlobalBegin, GlobalCommit, GlobalRollback } from '../../../tc-core/wire/messages/index.ts'
import { Time } from '../../sim/time.ts'
import { recordingLog } from '../../support/log.ts'
import { type Random, random } from '../core/random.ts'

/** Times in ms, shares from 0 to 1. */
const FLASH_SALE = {
  listed: '*',
  callers: 64,
  names: 1,
  hotRows: 1,
  hotShare: 1,
  rollbacks: 0.1,
  before: 0,
  after: 2,
  pause: 0,
  timeout: 60_000,
  /** A refused statement frees the row in the database before it is repeated. */
  autoCommit: false,
  isStuck: false,
  /** They never end. */
  abandoned: 0,
  /** They first run another transaction of the same name. */
  nested: 0,
  /** They do so while they hold their row, and that one changes another row. */
  nestedLater: 0,
  /** Fragments, or gateways in front of Java servers, each with its own load control and its share of the callers. */
  places: 1,
  /** Each request after the begin goes through any of these gateways. */
  isScattered: false
}
export type Load = Partial<typeof FLASH_SALE>

const RETRIES = 30
const RETRY_MS = 10
const { version } = GATEWAY_CLIENT
const CONFLICT = { type: 0, resultCode: 0, transactionExceptionCode: exceptionOrdinal('LockKeyConflict', version) }
const SUCCESS = { type: 0, resultCode: 1 }

class Row {
  global: 'free' | 'held' | 'rolling-back' = 'free'
  #last = Promise.resolve()

  /** Takes the database's lock, first come first served. Resolves with the function that frees it. */
  async lock(): Promise<() => void> {
    const [before, { promise, resolve }] = [this.#last, Promise.withResolvers<void>()]
    this.#last = promise
    await before
    return resolve
  }
}

const noCounts = () => ({
  committed: 0,
  rolledBack: 0,
  gaveUp: 0,
  refused: 0,
  refusedAfter: 0,
  longestWait: 0,
  overtaken: 0
})

export class Sale {
  readonly log = recordingLog()
  readonly controls: readonly LoadControl[]
  readonly load: typeof FLASH_SALE
  readonly #time = new Time()
  readonly #random: Random
  readonly #rows: Row[] = []
  #counts = noCounts()
  #callers = 0
  #lastXid = 0
  #lastBegun = 0

  constructor(load: Load, seed = 1, isOn = true) {
    this.load = { ...FLASH_SALE, ...load }
    this.#random = random(seed)
    const timer = (ms: number, then: () => void) => {
      const event = this.#time.after(ms, then)
      return () => void (event.run = null)
    }
    const names = new ListedNames(isOn ? this.load.listed : 'other')
    this.controls = Array.from(
      { length: this.load.places },
      () =>
        new LoadControl(() => names, {
          clock: { steady: () => 1e9 + Math.floor(this.#time.now), timer } as Clock,
          logger: this.log,
          metrics: undefined,
          execute: (begin) => begin.hop!(''),
          waited: (_, { ms }) => void (this.#counts.longestWait = Math.max(this.#counts.longestWait, ms))
        })
    )
  }

  /** Goes on, and resolves with what has happened meanwhile. */
  async run(seconds: number, change: Load = {}) {
    Object.assign(this.load, change)
    while (this.#callers < this.load.callers) void this.#call(this.#callers++)
    const counts = (this.#counts = noCounts())
    const { at } = this.#time.after(1000 * seconds, () => {})
    await this.#time.run(() => this.#time.now >= at)
    const { committed, rolledBack, gaveUp, refused } = counts
    const failedShare = (gaveUp + refused) / (committed + rolledBack + gaveUp + refused)
    return { ...counts, perSecond: committed / seconds, failedShare }
  }

  #spend(ms: number): Promise<void> {
    return new Promise((resolve) => this.#time.after(ms * (0.5 + this.#random.next()), resolve))
  }

  #chance(share: number): boolean {
    return this.#random.next() < share
  }

  async #call(caller: number): Promise<void> {
    while (caller < this.load.callers) {
      if (this.load.pause > 0) await this.#spend(this.load.pause)
      await this.#transact(caller, this.#chance(this.load.nested))
    }
  }

  async #transact(caller: number, isOuter: boolean, hotShare = this.load.hotShare): Promise<void> {
    const { controls, load } = this
    const transactionName = `buy ${caller % load.names}`
    const control = controls[caller % load.places]!
    const next = () => (load.isScattered ? controls[this.#random.below(load.places)]! : control)
    const number = ++this.#lastXid
    const xid = String(number)
    const { promise: admitted, resolve } = Promise.withResolvers<boolean>()
    const ends = { hop: () => resolve(true), answer: () => resolve(false), refuse: () => resolve(true) }
    const request = {
      client: GATEWAY_CLIENT,
      dialect: OWN_DIALECT,
      mayWait: true,
      waited: 0,
      keep() {},
      ...ends
    } as never as LinkRequest
    const begin = { type: GlobalBegin.code, transactionName, timeout: load.timeout }
    const askedAt = this.#time.now
    if (control.holds(request, begin) && !(await admitted)) {
      this.#counts.refused++
      this.#counts.refusedAfter += this.#time.now - askedAt
      return this.#spend(500)
    }
    if (number < this.#lastBegun) this.#counts.overtaken++
    this.#lastBegun = number
    control.answered(request, begin, { ...SUCCESS, xid }, version)
    await this.#spend(1.5 + load.before)
    if (this.#chance(load.abandoned)) return
    if (isOuter) await this.#transact(caller, false)

    const isHot = this.#chance(hotShare)
    const key = isHot ? this.#random.below(load.hotRows) : -number
    const row = isHot ? (this.#rows[key] ??= new Row()) : new Row()
    const branch = { type: BranchRegister.code, xid, resourceId: 'shop', lockKey: `orders:${xid};stock:${key}` }
    const hasRow = await this.#update(row, isHot, (result) => next().answered(request, branch, result, version))
    if (hasRow && isHot && load.nestedLater > 0 && this.#chance(load.nestedLater))
      await this.#transact(caller, false, 0)
    await this.#spend(hasRow ? load.after + 0.5 : 1.5)
    if (hasRow && !this.#chance(load.rollbacks)) {
      row.global = 'free'
      next().holds(request, { ...branch, type: GlobalCommit.code })
      this.#counts.committed++
      return this.#spend(1)
    }
    if (hasRow) await this.#undo(row)
    next().answered(request, { ...branch, type: GlobalRollback.code }, SUCCESS, version)
    this.#counts[hasRow ? 'rolledBack' : 'gaveUp']++
  }

  async #update(row: Row, isHot: boolean, answered: (result: typeof SUCCESS) => void): Promise<boolean> {
    const { load } = this
    let unlock = await row.lock()
    for (let retries = 0; ; retries++) {
      await this.#spend(1.5)
      const state = isHot && load.isStuck ? 'held' : row.global
      if (state === 'free') row.global = 'held'
      answered(state === 'free' ? SUCCESS : CONFLICT)
      await this.#spend(state === 'free' ? 3 : 1.5)
      const isOver = state === 'free' || retries === RETRIES || (state === 'rolling-back' && !load.autoCommit)
      if (isOver || load.autoCommit) unlock()
      if (isOver) return state === 'free'
      await this.#spend(RETRY_MS)
      if (load.autoCommit) unlock = await row.lock()
    }
  }

  async #undo(row: Row): Promise<void> {
    row.global = 'rolling-back'
    await this.#spend(2)
    const unlock = await row.lock()
    await this.#spend(3)
    unlock()
    await this.#spend(1)
    row.global = 'free'
  }
}
