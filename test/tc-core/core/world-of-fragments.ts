// A simulated world of a few fragments and rows, driven by a seed. Messages between fragments are lost, late, repeated and out of order,
// deposed leaders live on, and clients retry requests. A judge watches.

import { Writer } from '../../../tc-core/base/bytes.ts'
import { dropBranch } from '../../../tc-core/core/locking/unlock.ts'
import { readHomeMessage, writeHomeMessage } from '../../../tc-core/core/model/lock-messages.ts'
import type { Release } from '../../../tc-core/core/model/release.ts'
import type { Outputs } from '../../../tc-core/core/step/outputs.ts'
import type { Rule } from '../../../tc-core/core/step/rules.ts'
import type { Settings } from '../../../tc-core/core/step/settings.ts'
import type { LockHomes } from '../../../tc-core/homes/lock-homes.ts'
import type { BranchCall } from '../../../tc-core/link/contract.ts'
import { BranchStatus, GlobalStatus } from '../../../tc-core/wire/messages/codes.ts'
import { readEffects, stateHash } from '../../support/state.ts'
import { type Ask, Clients, type Sending, sendingOf } from './clients.ts'
import type { Answer } from './harness.ts'
import { Breach, Judge } from './judge.ts'
import { Leader, Log, throughSnapshot } from './leaders.ts'
import { Moves } from './moves.ts'
import { type Random, random } from './random.ts'
import { describeEffect, describePacket } from './story.ts'

/** A message in flight. */
export type Packet =
  | { readonly kind: 'request'; readonly to: number; readonly sending: Sending }
  | { readonly kind: 'answer'; readonly to: -1; readonly sending: Sending; readonly answer: Answer }
  | {
      readonly kind: 'home-message'
      readonly to: number
      readonly from: number
      readonly term: number
      readonly bytes: Buffer
    }
  | { readonly kind: 'call'; readonly to: -1; readonly leader: Leader; readonly call: BranchCall }
  | {
      readonly kind: 'called'
      readonly to: number
      readonly leader: Leader
      readonly call: BranchCall
      readonly branchStatus: number
    }

export interface WorldOptions {
  readonly without?: Rule
  /** The gateway accepts answers of leaders that it has given up. */
  readonly careless?: boolean
  /** The test decides what happens, and nothing fails by itself. */
  readonly scripted?: boolean
  readonly settings?: Partial<Settings>
  /** The table moves from home to home. */
  readonly moving?: boolean
  /** Gets the story of the walk, line by line. */
  readonly tell?: (line: string) => void
}

const EPOCH_MS = 1_800_000_000_000
const FRAGMENTS = 3
const HOMES: LockHomes = { of: (_resourceId, _table, pk) => Number(pk) % FRAGMENTS }
const scratch = new Writer()

export class World {
  now = EPOCH_MS
  readonly random: Random
  readonly judge = new Judge()
  readonly clients: Clients
  readonly logs = Array.from({ length: FRAGMENTS }, (_, fragment) => new Log(fragment))
  /** The leaders of all fragments, including deposed ones. */
  leaders: Leader[] = []
  net: Packet[] = []
  readonly moves = new Moves(this, FRAGMENTS)
  readonly #options: WorldOptions
  readonly #settings: Partial<Settings>
  /** RMs do everything they are told. */
  #quiet: boolean

  constructor(seed: number, options: WorldOptions = {}) {
    this.random = random(seed)
    this.#options = options
    this.#quiet = options.scripted ?? false
    this.#settings = { homes: HOMES, without: options.without, ...options.settings }
    this.clients = new Clients(this.random, this.judge, FRAGMENTS, (ask, again) => this.#request(ask, again))
    for (const log of this.logs) this.takeOver(log.fragment)
  }

  /** The text is only built if somebody listens, because there are many walks. */
  tell(text: () => string): void {
    this.#options.tell?.(`${String(this.now - EPOCH_MS).padStart(6)} ${text()}`)
  }

  leader(fragment: number): Leader {
    return this.leaders.find((leader) => leader.leads && leader.log.fragment === fragment)!
  }

  /** Gives the fragment a new leader. The old one does not know. */
  takeOver(fragment: number): Leader {
    const settings = { ...this.#settings, layout: this.moves.known() }
    const leader = new Leader(this.logs[fragment]!, settings, this, this.random.next() < 0.3)
    this.leaders.push(leader)
    this.tell(() => `fragment ${fragment} has a new leader, of term ${leader.term}`)
    const older = this.leaders.filter(({ log }) => log.fragment === fragment).slice(0, -3)
    this.leaders = this.leaders.filter((one) => !older.includes(one))
    if (this.#options.without === 'never-guess' && !this.#options.scripted) this.#guess(leader)
    return leader
  }

  /** Does what a new leader must not do: removes branches because it does not know that they were acknowledged. */
  #guess(leader: Leader): void {
    const { core } = leader
    leader.run((out) => {
      core.out = out
      core.now = this.now
      for (const session of core.state.sessions.values()) {
        if (session.status !== GlobalStatus.Begin) continue
        for (const branch of [...session.branches]) if (branch.homes.length > 0) dropBranch(core, session, branch)
      }
    })
  }

  #request(ask: Ask, again: boolean): void {
    const { term } = this.leader(ask.fragment)
    ask.term = term
    this.net.push({ kind: 'request', to: ask.fragment, sending: sendingOf(ask, term, again) })
  }

  // ---- outputs of leaders

  leave(from: Leader, out: Outputs, release: Release): void {
    for (const reply of out.replies) {
      if (reply.release !== release) continue
      const sending = reply.request as Sending
      this.net.push({ kind: 'answer', to: -1, sending, answer: reply.message as Answer })
    }
    for (const one of out.calls)
      if (one.release === release) this.net.push({ kind: 'call', to: -1, leader: from, call: one.call })
    for (const { to, message, release: when } of out.sends) {
      if (when !== release) continue
      scratch.pos = 0
      writeHomeMessage(scratch, message)
      const bytes = Buffer.from(scratch.written)
      this.net.push({ kind: 'home-message', to, from: from.log.fragment, term: from.term, bytes })
    }
  }

  landed(fragment: number, bytes: Buffer): void {
    readEffects(bytes, (effect) => {
      this.tell(() => `log of fragment ${fragment}: ${describeEffect(effect)}`)
      this.judge.logged(effect)
    })
  }

  deposed(leader: Leader): void {
    this.tell(() => `the leader of fragment ${leader.log.fragment} of term ${leader.term} finds that it was deposed`)
    this.leaders = this.leaders.filter((one) => one !== leader)
  }

  // ---- arriving messages

  deliver(packet: Packet): void {
    this.tell(() => describePacket(packet))
    switch (packet.kind) {
      case 'request': {
        const { sending } = packet
        const leader = this.leaders.find((one) => one.log.fragment === packet.to && one.term === sending.term)
        return leader?.input({ kind: 'request', request: sending })
      }
      case 'answer':
        return this.clients.answered(packet.sending, packet.answer, !this.#options.careless)
      case 'home-message': {
        const { from, term, bytes } = packet
        const leaders = this.leaders.filter((one) => one.log.fragment === packet.to)
        const leader = this.#options.scripted || this.random.next() < 0.8 ? leaders.at(-1) : this.random.pick(leaders)
        return leader?.input({ kind: 'home-message', from, term, message: readHomeMessage(bytes)! })
      }
      case 'call':
        return this.#atRm(packet.call, packet.leader)
      case 'called': {
        const { leader, call, branchStatus } = packet
        if (this.leaders.includes(leader)) leader.input({ kind: 'answered', call: call.id, branchStatus })
      }
    }
  }

  /** The RM does what it is told, or cannot at the moment. */
  #atRm(call: BranchCall, leader: Leader): void {
    const done = this.#quiet || this.random.next() < 0.9
    if (!done) this.tell(() => 'the RM cannot')
    const rollback = call.kind === 'rollback'
    if (rollback) this.judge.rollsBack(call.branchId, done)
    const failed = rollback
      ? BranchStatus.PhaseTwo_RollbackFailed_Retryable
      : BranchStatus.PhaseTwo_CommitFailed_Retryable
    const good = rollback ? BranchStatus.PhaseTwo_Rollbacked : BranchStatus.PhaseTwo_Committed
    this.net.push({ kind: 'called', to: leader.log.fragment, leader, call, branchStatus: done ? good : failed })
  }

  /** Delivers the first message that matches. Throws if there is none. */
  pass(fits: (packet: Packet) => boolean): void {
    const place = this.net.findIndex(fits)
    if (place < 0) throw new Error('no such packet')
    this.deliver(this.net.splice(place, 1)[0]!)
  }

  /** Confirms everything that waits for the log of this fragment's leader. */
  write(fragment: number): void {
    const leader = this.leader(fragment)
    while (leader.busy) {
      leader.land()
      leader.learn()
    }
  }

  /** Delivers and writes everything until nothing is left. No time passes. */
  settle(fits: (packet: Packet) => boolean = () => true): void {
    for (;;) {
      for (const { fragment } of this.logs) this.write(fragment)
      if (!this.net.some(fits)) return
      this.pass(fits)
    }
  }

  elapse(ms: number): void {
    this.now += ms
    for (const leader of [...this.leaders]) leader.tick()
  }

  // ---- random steps

  step(): void {
    const { random } = this
    if (this.#options.moving && random.next() < 0.15) return this.moves.step()
    const chance = random.next()
    if (chance < 0.45 && this.net.length > 0) {
      const place = random.below(this.net.length)
      const packet = this.net[place]!
      // What stays in flight is delivered again later.
      if (random.next() < 0.9) this.net.splice(place, 1)
      if (random.next() < 0.93) this.deliver(packet)
    } else if (chance < 0.85) {
      const busy = this.leaders.filter((leader) => leader.busy)
      if (busy.length === 0) return this.clients.step()
      const leader = random.pick(busy)
      if (random.next() < 0.5) leader.land()
      else leader.learn()
    } else if (chance < 0.87) this.takeOver(random.below(FRAGMENTS))
    else if (chance < 0.91) this.elapse(random.below(random.next() < 0.8 ? 60 : 3000))
    else this.clients.step()
  }

  run(steps: number): Breach | null {
    try {
      for (let n = 0; n < steps; n++) this.step()
      this.rest()
      return null
    } catch (error) {
      if (error instanceof Breach) return error
      throw error
    }
  }

  /** Stops all faults and lets everything time out. Nothing may be left after that. */
  rest(): void {
    this.#quiet = true
    for (const { fragment } of this.logs) this.takeOver(fragment)
    this.leaders = this.leaders.filter(({ leads }) => leads)
    for (let n = 0; n < 2_000; n++) {
      this.settle()
      this.moves.finish()
      const next = Math.min(...this.leaders.map(({ core }) => core.timers.next))
      if (next === Number.POSITIVE_INFINITY) break
      this.elapse(Math.max(0, next - this.now))
    }
    this.#check()
  }

  #check(): void {
    if (this.moves.current) throw new Breach('at rest the table is still moving')
    for (const { core, log } of this.leaders) {
      const { sessions, locks } = core.state
      const left = { sessions: sessions.size, locks: locks.count, calls: core.calls.size, waiting: core.rounds.waiting }
      const leftText = JSON.stringify({ ...left, timers: core.timers.size })
      if (Object.values(left).some((n) => n > 0)) throw new Breach(`at rest fragment ${log.fragment} has ${leftText}`)
      // By replay and from a snapshot, because a replica may get the state either way.
      const replica = throughSnapshot(log.replay())
      if (stateHash(replica) !== stateHash(core.state))
        throw new Breach(`a replica of fragment ${log.fragment} differs`)
    }
  }
}
