// One case of damage. It builds a store, damages a key, and restarts servers. These must then serve the same state, or
// refuse with the key and the way out. After a refusal, that way must work.

import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { isDeepStrictEqual } from 'node:util'
import { backUp } from '../../../tc-core/backup/backup.ts'
import { BackupWriter } from '../../../tc-core/backup/file.ts'
import { type GroupChange, type GroupState, NO_CHANGE, NO_MOVES } from '../../../tc-core/link/group-state.ts'
import { MAX_BATCH } from '../../../tc-core/replication/context.ts'
import { numberIn } from '../../../tc-core/replication/keys.ts'
import { decodeRecord } from '../../../tc-core/replication/record.ts'
import { syncPacker } from '../../support/sync-packer.ts'
import { Breach } from '../../tc-core/core/judge.ts'
import { type Random, random } from '../../tc-core/core/random.ts'
import type { DamageRule } from '../mutations.ts'
import { ageStore } from '../peers/age.ts'
import { Deployment, FLAVORS, RULES, START_MS } from './deployment.ts'
import { type Harm, inflict, KINDS, seriesOf } from './kinds.ts'
import { Orders } from './orders.ts'
import { Recovery } from './recovery.ts'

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

/** The time that the page of guarantees gives a running process to miss the end of a log. */
const NOTICE_MS = 2_000
/** On Redis, a hole among so many last records can be what late writes have left of a loss: see late-writes.ts. */
const TAIL_RECORDS = MAX_BATCH + 1

/** Two groups move, so that each record of the groups' log has another state. */
const GROUP_CHANGES: readonly GroupChange[] = ['first', 'second'].flatMap((id, i) => [
  { kind: 'gateway-started', gateway: { id, name: '', url: '', localUrl: '', network: '' } },
  { kind: 'move-began', move: { id, groups: [id], to: 'nodes', patience: 3_600_000 }, after: i > 0 ? 'first' : '' },
  { kind: 'move-finished', id }
])

/** Rejects with a Breach. */
export function judge(given: Case): Promise<Verdict> {
  const run = new Run(given)
  return run.site.run(() => run.judge())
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
    if (!isRolling) await this.site.stopAll(this.random.next() < 0.3)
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
    // The logs of the fragments show that there was a cluster log.
    const isClusterLost = /meta}:e:/.test(last) && evidence.size === 0
    const isEndLost = isLog && !values.has(last) && isHidden && !isClusterLost
    if (isEndLost && (!isRolling || /groups/.test(last))) return 'no evidence'

    if (isRolling) await this.#roll(isEndLost ? NOTICE_MS : 0)
    else for (const place of site.places) await site.start(place)
    await site.within(START_MS, () => site.troubles.length === 0)
    // A new leader tidies up after two seconds.
    await site.outside.sleep(3_000)
    // The simulated store fails single calls by chance, and the pause before their retry is no refusal.
    await site.within(START_MS, () => !site.troubles.some((text) => text.includes('injected')))
    const troubles = site.troubles.length > 0 ? site.troubles : await this.#checkGroups(groupsIn(intact, intact))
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
    await this.#takeWayOut(text, changed, isRollCall, groupsIn(values, intact))
    return 'refused'
  }

  async #build(): Promise<void> {
    const { site, random } = this
    const { values } = site.kv
    if (this.#case.kind === 'checkpoint') ageStore(values, 'sim', RULES, 70)
    await this.site.startAll()
    // The answers and the report of a repair are read only beside its roll call.
    for (const { planted } of [KINDS.rollCall!, KINDS[this.#case.kind]!])
      if (planted) values.set(planted[0], Buffer.from(JSON.stringify(planted[1])))
    for (const change of GROUP_CHANGES) await site.servers[0]!.node.groups.change(change)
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

  async #roll(pauseMs: number): Promise<void> {
    const { site, random } = this
    for (const place of random.next() < 0.5 ? site.places : site.places.toReversed()) {
      await site.stop(place, random.next() < 0.5)
      await site.start(place)
      if (!(await site.within(START_MS, () => site.isReady(place)))) return
      if (pauseMs > 0) await site.outside.sleep(pauseMs)
    }
  }

  async #checkGroups(right: GroupState): Promise<string[]> {
    const answers = await Promise.all(
      this.site.servers.map(({ node }) => node.groups.change(NO_CHANGE).catch((error: Error) => error.message))
    )
    if (answers.some((it) => typeof it !== 'string' && !('state' in it && isDeepStrictEqual(it.state, right))))
      throw new Breach('another state of the groups is served')
    return answers.filter((it) => typeof it === 'string')
  }

  async #backUp(): Promise<void> {
    const folder = mkdtempSync(join(tmpdir(), 'seata-damage-'))
    const file = new BackupWriter(join(folder, 'backup'))
    try {
      await backUp(file, { ...this.site.tool, packer: syncPacker, progress() {}, warn() {} })
    } finally {
      file.close()
      rmSync(folder, { recursive: true })
    }
  }

  async #takeWayOut(
    advice: string,
    changed: readonly string[],
    isRollCall: boolean,
    groups: GroupState
  ): Promise<void> {
    const { values } = this.site.kv
    await this.site.stopAll(false)
    const isAccepted = /accept-loss/.test(advice)
    const recovery = isAccepted && (await this.#acceptLoss(isRollCall || this.#missed !== undefined, changed[0]!))
    // The message has the value that the key must get.
    if (!isAccepted && /store-(id|owner)/.test(advice))
      for (const key of changed) values.set(key, this.#older.get(key)!)
    await this.site.startAll()
    if (recovery) await recovery.endHold()
    const [refusal] = await this.#checkGroups(groups)
    if (refusal) throw new Breach(`the groups are still refused: ${refusal}`)
    // Only damage to a fragment's log may cost transactions.
    if (!/:\d+}/.test(changed[0]!)) await this.#orders.check(true)
    if (recovery) await recovery.check()
    await this.#orders.add(10)
    await this.site.outside.sleep(3_000)
    await this.#orders.check(true)
    await this.#backUp()
  }

  async #acceptLoss(isRollCall: boolean, firstChanged: string): Promise<Recovery> {
    const refusal = await this.#backUp().then(
      () => 'nothing',
      ({ message }) => message
    )
    const namesAbsentPeer = isRollCall && /writes of peer:.* may be missing|peer:\w+ was stopped before/.test(refusal)
    if (!namesAbsentPeer && !/\{sim:/.test(refusal)) throw new Breach(`backup says: ${refusal}`)
    const recovery = new Recovery(this.site, this.#orders, this.random)
    const { fragments } = await recovery.accept()
    // Damaged records cost none of those before them.
    const [, fragment, index] = /:(\d+)}:e:(\d+)/.exec(firstChanged) ?? []
    if (fragment && fragments[Number(fragment)]!.has < Number(index) - 1)
      throw new Breach('intact records are given up')
    return recovery
  }
}

/** The moves in the newest intact record of the groups' log. */
function groupsIn(values: ReadonlyMap<string, Buffer>, intact: ReadonlyMap<string, Buffer>): GroupState {
  const isIntact = ([key, bytes]: [string, Buffer]) =>
    key.startsWith('{sim:groups}:e:') && values.get(key)?.equals(bytes)
  const [key, bytes] = [...intact].findLast(isIntact) ?? []
  return key ? JSON.parse(String(decodeRecord(bytes!, numberIn(key), key).payload)) : NO_MOVES
}
