// One case of damage. It builds a store, damages a key, and restarts servers. These must then serve the same state, or
// refuse with the key and the way out. After a refusal, that way must work.

import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { backUp } from '../../../tc-core/backup/backup.ts'
import { BackupWriter } from '../../../tc-core/backup/file.ts'
import { acceptLoss, type Loss } from '../../../tc-core/backup/loss/accept-loss.ts'
import { HALT_MS } from '../../../tc-core/cluster/metadata/halt.ts'
import { NO_CHANGE } from '../../../tc-core/link/group-state.ts'
import { numberIn } from '../../../tc-core/replication/keys.ts'
import { syncPacker } from '../../support/sync-packer.ts'
import { Breach } from '../../tc-core/core/judge.ts'
import { type Random, random } from '../../tc-core/core/random.ts'
import type { DamageRule } from '../mutations.ts'
import { packOften } from '../packing.ts'
import { ageStore } from '../peers/age.ts'
import { Deployment, FLAVORS, RULES } from './deployment.ts'
import { type Harm, inflict, KINDS, seriesOf } from './kinds.ts'
import { Orders } from './orders.ts'

export interface Case {
  readonly seed: number
  readonly kind: string
  readonly harm: Harm
  /** `rolling`: each server is restarted only when the one before it is ready. */
  readonly restart: 'rolling' | 'all'
  readonly without?: DamageRule
  readonly trace?: (line: string) => void
}

export type Verdict = 'served' | 'refused' | 'no evidence'

const START_MS = 8_000
/** The time that the page of guarantees gives a running process to miss the end of a log. */
const NOTICE_MS = 2_000
const GATEWAYS = 4
/** On Redis, a hole among so many last records can be what late writes have left of a loss: see late-writes.ts. */
const TAIL_RECORDS = 6

/** Rejects with a Breach. */
export async function judge(given: Case): Promise<Verdict> {
  const run = new Run(given)
  const { time } = run.site
  const heal = packOften(run.random, undefined, undefined)
  let isOver = false
  const verdict = run.judge().finally(() => (isOver = true))
  verdict.catch(() => {})
  await time.run(() => isOver || time.now > 300_000).finally(heal)
  if (!isOver) throw new Breach('the run does not end')
  return verdict
}

class Run {
  readonly random: Random
  readonly site: Deployment
  readonly #case: Case
  readonly #orders: Orders
  readonly #older = new Map<string, Buffer>()
  /** The key whose loss has begun a roll call. Only the process that noticed the loss knows it, and logs it. */
  #missed: string | undefined

  constructor(given: Case) {
    const { seed, kind, without, trace } = (this.#case = given)
    const draw = (this.random = random(seed))
    const snapshotRecords = draw.pick(kind === 'record' ? [15, 40, 1_000] : [10, 20])
    const site = (this.site = new Deployment(
      KINDS[kind]!.only ?? FLAVORS[seed % FLAVORS.length]!,
      draw,
      snapshotRecords
    ))
    site.without = without
    site.trace = (line) => {
      this.#missed ??= /is being repaired: (\S+) is missing/.exec(line)?.[1]
      trace?.(`${site.time.now.toFixed(0)} ${line}`)
    }
    this.#orders = new Orders(site, draw)
  }

  async judge(): Promise<Verdict> {
    const { site } = this
    const { values } = site.kv
    const kind = KINDS[this.#case.kind]!
    await this.#build()
    const isRolling = this.#case.restart === 'rolling' && site.places.length > 1
    if (!isRolling) await this.#stopAll(this.random.next() < 0.3)
    const intact = new Map(values)
    const changed = inflict(this.#case.harm, kind, values, this.#older, this.random)
    const last = changed.at(-1)!
    const evidence = new Map([...values].filter(([key]) => seriesOf(key) === seriesOf(last)))
    const behind = [...evidence.keys()].filter((key) => key > last).length
    site.trace(`${site.flavor}: ${changed.length} keys up to ${last} are damaged, and ${behind} follow`)
    // These are the losses that the page of guarantees lists.
    const isLog = /:e:/.test(last)
    const isHidden =
      behind === 0 || (site.flavor === 'redis' && behind < (numberIn(last) - numberIn(changed[0]!) + 1) / 10)
    const isEndLost = isLog && !values.has(last) && isHidden
    if (isEndLost && (!isRolling || /groups/.test(last))) return 'no evidence'

    if (isRolling) await this.#roll(isEndLost ? NOTICE_MS : 0)
    else for (const place of site.places) await site.start(place)
    await site.within(START_MS, () => site.troubles.length === 0)
    // A new leader tidies up after two seconds.
    await site.outside.sleep(3_000)
    // The simulated store fails single calls by chance, and the pause before their retry is no refusal.
    await site.within(START_MS, () => !site.troubles.some((text) => text.includes('injected')))
    const troubles = site.troubles.length > 0 ? site.troubles : await this.#checkGroups()
    if (troubles.length === 0) {
      await this.#orders.check(true)
      await this.#orders.add(10)
      if (kind.costs === 'nothing' || kind.costs === 'repair') await this.#backUp()
      return 'served'
    }
    await Promise.race([this.#orders.check(false), site.outside.sleep(1_000)])
    const text = troubles.join('; ')
    // Nobody knows what a peer had written last if that peer has ended before the repair.
    const isRollCall =
      (isEndLost || changed.includes(this.#missed ?? '')) &&
      /(waiting for peer:|peer:\w+ was stopped before the repair).*accept-loss/.test(text)
    // A store without its newest writes may have been restored on purpose.
    const looksOlder =
      (isRollCall || /has lost data/.test(text)) &&
      (site.flavor === 'redis' ? behind < TAIL_RECORDS : isLog && behind === 0)
    if (kind.costs === 'nothing' || (kind.costs === 'repair' && isRolling && !looksOlder))
      throw new Breach(`the servers refuse without need: ${text}`)
    if (!isRollCall && !/(\{sim:\w+}:|key store-).*(accept-loss|restart all peers|damage.md)/.test(text))
      throw new Breach(`no key or no way out: ${text}`)
    const isPutBack = (key: string) => isRollCall && values.get(key)?.equals(intact.get(key)!)
    // A node that joins cannot tell the lost end of the cluster log from a free index. The running ones report the fork.
    const isReportedFork = isEndLost && /meta}:e:\d+ is another value/.test(text)
    if (
      /:[esc]:/.test(last) &&
      !isReportedFork &&
      changed.some((key) => values.get(key) !== evidence.get(key) && !isPutBack(key))
    )
      throw new Breach('the evidence is overwritten')
    await this.#takeWayOut(text, changed, isRollCall)
    return 'refused'
  }

  async #build(): Promise<void> {
    const { site, random } = this
    const { values } = site.kv
    if (this.#case.kind === 'checkpoint') ageStore(values, 'sim', RULES, 70)
    await this.#startAll()
    // The answers and the report of a repair are read only beside its roll call.
    for (const { planted } of [KINDS.rollCall!, KINDS[this.#case.kind]!])
      if (planted) values.set(planted[0], Buffer.from(JSON.stringify(planted[1])))
    for (let n = 0; n < GATEWAYS; n++) {
      const gateway = { id: `g${n}`, name: '', url: '', localUrl: '', network: '' }
      await site.servers[0]!.node.groups.change({ kind: 'gateway-started', gateway })
    }
    for (let round = 0; round < 4; round++) {
      await this.#orders.add(6 + random.below(6))
      await site.outside.sleep(round < 3 ? 500 : 2_500)
      for (const [key, value] of values) if (!this.#older.has(key)) this.#older.set(key, value)
      if (round !== 0) continue
      await site.stop(0, true)
      await site.start(0)
      await site.within(START_MS, () => site.troubles.length === 0)
    }
  }

  async #startAll(): Promise<void> {
    const { site } = this
    for (const place of site.places) await site.start(place)
    if (!(await site.within(2 * START_MS, () => site.troubles.length === 0)))
      throw new Breach(`a whole store is refused: ${site.troubles.join('; ')}`)
  }

  async #stopAll(isOrderly: boolean): Promise<void> {
    for (const place of this.site.places) await this.site.stop(place, isOrderly)
    await this.site.outside.sleep(100)
  }

  async #roll(pauseMs: number): Promise<void> {
    const { site, random } = this
    for (const place of random.next() < 0.5 ? site.places : site.places.toReversed()) {
      await site.stop(place, random.next() < 0.5)
      await site.start(place)
      if (!(await site.within(START_MS, () => site.isReady(place)))) return
      if (pauseMs > 0) await site.outside.sleep(pauseMs)
    }
  }

  async #checkGroups(): Promise<string[]> {
    const answers = await Promise.all(
      this.site.servers.map(({ node }) => node.groups.change(NO_CHANGE).catch((error: Error) => error.message))
    )
    if (answers.some((it) => typeof it !== 'string' && !('state' in it && it.state.gateways.length === GATEWAYS)))
      throw new Breach('another state of the groups is served')
    return answers.filter((it) => typeof it === 'string')
  }

  get #tool() {
    const { outside } = this.site
    const { storage, stores } = this.site.storesOf(outside)
    return { cluster: 'sim', first: storage, further: async () => stores, clock: outside }
  }

  async #backUp(): Promise<void> {
    const folder = mkdtempSync(join(tmpdir(), 'seata-damage-'))
    const file = new BackupWriter(join(folder, 'backup'))
    try {
      await backUp(file, { ...this.#tool, packer: syncPacker, progress() {}, warn() {} })
    } finally {
      file.close()
      rmSync(folder, { recursive: true })
    }
  }

  async #takeWayOut(advice: string, changed: readonly string[], isRollCall: boolean): Promise<void> {
    const { values } = this.site.kv
    await this.#stopAll(false)
    if (/accept-loss/.test(advice)) await this.#acceptLoss(isRollCall || this.#missed !== undefined)
    // The message has the value that the key must get.
    else if (/store-(id|owner)/.test(advice)) for (const key of changed) values.set(key, this.#older.get(key)!)
    await this.#startAll()
    // Only damage to a fragment's log, or to the layout, may cost transactions.
    if (!/:\d+}|meta}:e/.test(changed[0]!)) await this.#orders.check(true)
    this.#orders.all.length = 0
    await this.#orders.add(10)
    await this.site.outside.sleep(3_000)
    await this.#orders.check(true)
    await this.#backUp()
  }

  async #acceptLoss(isRollCall: boolean): Promise<void> {
    const refusal = await this.#backUp().then(
      () => 'nothing',
      ({ message }) => message
    )
    const namesAbsentPeer = isRollCall && /writes of peer:.* may be missing|peer:\w+ was stopped before/.test(refusal)
    if (!namesAbsentPeer && !/\{sim:/.test(refusal)) throw new Breach(`backup says: ${refusal}`)
    const agree = async ({ harmed }: Loss) => {
      for (const { xid, told } of harmed) {
        const order = this.#orders.all.find((one) => one.xid === xid)
        if (order && told.some((it) => it !== order.decision)) throw new Breach(`accept-loss misreports ${xid}`)
      }
    }
    // The first attempt is killed when it has halted the store.
    const { outside, kv } = this.site
    const sleep = (ms: number) =>
      ms === HALT_MS && kv.values.has('{sim:meta}:halt') ? Promise.reject('killed') : outside.sleep(ms)
    const clock = { now: () => outside.now(), steady: () => outside.steady(), sleep }
    if (
      this.#case.seed % 3 > 0 &&
      (await acceptLoss({ ...this.#tool, clock, by: 'test', agree }).catch(String)) === true
    )
      return
    if (!(await acceptLoss({ ...this.#tool, by: 'test', agree }))) throw new Breach('accept-loss finds no loss')
  }
}
