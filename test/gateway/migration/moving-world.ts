// Several gateways in front of two Java servers and our own nodes, under load, while transaction groups move to and fro. Gateways are killed, paused, started and
// cut off from the record; messages are lost. Everything happens on virtual time and is chosen by a seed.

import { GatewayGone, type GatewayPeer, MoveRefused, Mover } from '../../../gateway/migration/mover.ts'
import { GroupLog } from '../../../tc-core/cluster/metadata/group-log.ts'
import {
  type GroupAnswer,
  type GroupChange,
  type GroupRecord,
  type GroupState,
  type MovingGateway,
  NO_CHANGE,
  NO_MOVES,
  NODES
} from '../../../tc-core/link/group-state.ts'
import { StorageError } from '../../../tc-core/storage/common/port.ts'
import type { MemoryData } from '../../../tc-core/storage/memory.ts'
import type { Machine } from '../../sim/machine.ts'
import { openFaultyMemory } from '../../support/faulty-memory.ts'
import { storeWith } from '../../support/profile.ts'
import { type Random, random } from '../../tc-core/core/random.ts'
import { Client, type GatewayHost, World } from '../java/world.ts'
import { Judge, Side } from './judge.ts'
import { CountingNodes } from './upstream.ts'

/** Bugs that the judge must find, each in the words of the proof obligation that it violates. */
export const BUGS = {
  'late-begins': 'P1: no begin is sent to an upstream that its group leaves, also none that was parked or is repeated',
  'under-way': 'P2: a begin without an answer counts as open',
  'all-confirm': 'P3: every gateway confirms before anybody concludes that nothing is open',
  'rows-held': 'P4: nothing is open only if the upstream itself says so',
  'newest-record': 'P7: a gateway that does not know the newest record sends no begins',
  'cancel-recorded': 'P7: a gateway that has waited long enough goes on only when the end of the move is recorded',
  'one-end': 'P7: a move that was cancelled cannot be finished',
  'newest-plan': 'P7: a move that was planned before another one ended cannot begin'
} as const
export type Bug = keyof typeof BUGS

/** Bugs that need a mover which is frozen at the worst moment. */
const SLEEPY: ReadonlySet<Bug | undefined> = new Set(['cancel-recorded', 'one-end'])

const GROUPS = ['orders', 'payments'] as const
const ABANDONED_MS = 700
const MOVES = 8
/** How long a process waits for an answer (ms). */
const ANSWER_MS = 400

interface Host extends GatewayHost {
  readonly self: MovingGateway
  readonly mover: Mover
  /** Whether it cannot reach the record. */
  isCut: boolean
}

export class MovingWorld {
  readonly judge = new Judge()
  readonly world: World
  readonly #r: Random
  readonly #bug: Bug | undefined
  readonly #hosts: Host[] = []
  readonly #nodes: Side
  readonly #data: MemoryData = { values: new Map(), deleted: new Map() }
  readonly #load: Promise<void>[] = []
  /** The upstreams by name. Groups begin at the first one. */
  readonly #places = new Map<string, Side>()
  #isOver = false
  /** The gateway that carries out the current move. */
  #mover: Host | null = null
  moved = 0
  refused: string[] = []
  failedBegins = 0

  constructor(seed: number, bug?: Bug) {
    this.world = new World(seed)
    this.#r = random(seed + 1)
    this.#bug = bug
    this.#nodes = new Side(NODES, this.judge, () => this.world.time.now)
  }

  async run(): Promise<void> {
    const r = this.#r
    for (let n = 0; n < 2; n++) {
      const server = this.world.java()
      const side = new Side(server.address, this.judge, () => this.world.time.now)
      this.#places.set(`java:file://${server.address}`, side)
      for (const type of [1, 7, 9, 15])
        server.on.set(type, (message, id, from) => {
          // A begin may be on its way for long.
          const delay = type === 1 && r.next() < 0.05 ? r.below(400) : r.below(4)
          this.world.time.after(delay, () => from.answer(id, side.handle(message, from.group)))
        })
    }
    this.#places.set(NODES, this.#nodes)
    for (let n = 0; n < 3; n++) await this.#start()
    for (let move = 0; move < MOVES; move++) {
      await this.world.advance(r.below(300))
      // A new gateway may not reach the record at first.
      if (r.next() < 0.2) await this.#start(r.below(3_000))
      if (r.next() < 0.4) void this.#fault()
      const places = [...this.#places.keys()]
      const next = (by: number) => places[(this.moved + by) % places.length]!
      // Two operators may have different plans.
      if (this.#bug === 'newest-plan' || r.next() < 0.2) this.#order(next(1))
      await this.#move(next(2))
    }
    // Everything heals, and every group can be used again.
    for (const host of this.#hosts) host.isCut = false
    await this.world.advance(6_000)
    this.#isOver = true
    await this.world.settle(Promise.all(this.#load))
  }

  get waiting(): number {
    return this.#living.reduce((all, { upstreams }) => all + upstreams.assignments.held, 0)
  }

  get #living(): Host[] {
    return this.#hosts.filter(({ machine }) => machine.alive)
  }

  get #upstreams() {
    return [...this.#places.keys()].map((name) => [name, []] as const)
  }

  /** @param cutFor how long it cannot reach the record (ms) */
  async #start(cutFor = 0): Promise<void> {
    const { world } = this
    const n = this.#hosts.length
    const machine = world.machine(`10.0.9.${n}`)
    const nodes = new CountingNodes(machine, this.#nodes, () => 1 + this.#r.below(4))
    const cut = { isCut: cutFor > 0 }
    const record = this.#record(machine, cut)
    const [first, second] = [...this.#places.keys()]
    const host = await world.gateway(`${first} ${second}?groups=others`, machine.host, { nodes, record }, machine)
    const self = { id: `g${n}`, name: `g${n}`, url: `http://${machine.host}`, localUrl: '', network: '' }
    const mover = new Mover({
      clock: machine,
      record,
      upstreams: this.#upstreams,
      configured: () => first!,
      peer: (gateway) => this.#peer(machine, gateway),
      gateways: () => [],
      serves: async () => true,
      openAt: (place) => (groups) => this.#open(machine, this.#places.get(place)!, groups),
      id: () => `move ${this.#r.below(2 ** 31)}`
    })
    const started = Object.assign(cut, { ...host, self, mover })
    this.#hosts.push(started)
    world.time.after(cutFor, () => {
      started.isCut = false
    })
    this.#join(started)
    for (const group of [...GROUPS, 'orders']) this.#load.push(this.#client(started, group))
  }

  #join({ upstreams, self }: Host): void {
    const { assignments } = upstreams
    if (this.#bug === 'under-way') Object.assign(assignments, { began: () => {}, answered: () => {} })
    if (this.#bug === 'newest-record') void assignments.adopt(NO_MOVES)
    if (this.#bug === 'late-begins') {
      // The check just before a begin is sent believes whatever was decided when it arrived.
      const { upstreamOf } = assignments
      const decided = new Map<string, string>()
      assignments.upstreamOf = (group) => {
        const place = upstreamOf.call(assignments, group)
        if (place !== null) decided.set(group, place)
        return place ?? (this.#r.next() < 0.5 ? (decided.get(group) ?? null) : null)
      }
    }
    void assignments.join(self)
  }

  #record(machine: Machine, cut: { isCut: boolean }): GroupRecord {
    const r = this.#r
    const storage = openFaultyMemory(this.#data, {
      delay: () => r.below(3),
      fate: () => (r.next() < 0.03 ? r.pick(['error-applied', 'error-lost', 'error-late'] as const) : 'ok'),
      lateness: () => r.below(500),
      resurrects: () => false,
      sleep: (ms) => machine.sleep(ms)
    })
    const log = new GroupLog({
      storage: storeWith(),
      lane: storage.lane('groups'),
      cluster: 'c',
      node: machine.host,
      writer: machine.id(),
      sleep: (ms) => machine.sleep(ms),
      onTrouble: () => {},
      abandoned: () => false
    })
    const change = (wanted: GroupChange) => {
      const until = machine.steady() + ANSWER_MS
      return log.change(wanted, () => machine.steady() > until)
    }
    return {
      change: async (wanted) => {
        await machine.sleep(r.below(5))
        if (cut.isCut) throw new StorageError('the gateway is cut off')
        // The mover is frozen just before it writes that the groups have moved. The other gateways lose patience.
        if (wanted.kind === 'move-finished' && r.next() < (SLEEPY.has(this.#bug) ? 1 : 0.1)) {
          this.#pause(machine, 3_000 + r.below(2_000))
          await machine.sleep(1)
        }
        // Another move may begin and end after this one was planned.
        if (wanted.kind === 'move-began' && r.next() < (this.#bug === 'newest-plan' ? 0.5 : 0.1))
          await machine.sleep(r.below(1_000))
        return this.#wrong(wanted, change) ?? change(wanted)
      },
      openTransactions: async () => []
    }
  }

  /** What a planted bug makes of a change. */
  #wrong(wanted: GroupChange, change: (wanted: GroupChange) => Promise<GroupAnswer>): Promise<GroupAnswer> | null {
    const read = async () => {
      const answer = await change(NO_CHANGE)
      return 'state' in answer ? answer.state : NO_MOVES
    }
    const edited = async (edit: (state: GroupState) => Partial<GroupState>) => {
      const state = await read()
      return { state: { ...state, ...edit(state) } }
    }
    if (this.#bug === 'all-confirm' && wanted.kind === 'gateway-started' && wanted.gateway.id === 'g1')
      return edited(() => ({}))
    if (this.#bug === 'cancel-recorded' && wanted.kind === 'move-cancelled')
      return edited(({ number }) => ({ move: null, number: number + 0.5 }))
    if (this.#bug === 'newest-plan' && wanted.kind === 'move-began')
      return read().then(({ finished }) => change({ ...wanted, after: finished }))
    if (this.#bug === 'one-end' && wanted.kind === 'move-finished') {
      return read().then(async ({ move, finished }) => {
        if (move?.id === wanted.id || finished === wanted.id || !this.#last) return change(wanted)
        const again = { id: wanted.id, groups: [...GROUPS], to: this.#last, patience: 1_000 }
        await change({ kind: 'move-began', move: again, after: finished })
        return change(wanted)
      })
    }
    return null
  }
  #last = ''

  #peer(from: Machine, { id }: MovingGateway): GatewayPeer {
    const host = this.#hosts.find(({ self }) => self.id === id)!
    const r = this.#r
    /** Carries out `work` there, and brings the answer back. */
    const call = <T>(work: () => Promise<T>): Promise<T> =>
      new Promise((resolve, reject) => {
        const stop = from.timer(ANSWER_MS, () => reject(new Error('no answer')))
        if (r.next() < 0.02) return
        const back = (then: () => void) => this.world.time.after(r.below(4), () => from.enter(then))
        this.world.time.after(r.below(4), () => {
          if (!host.machine.alive) return back(() => reject(new GatewayGone()))
          host.machine.enter(() => {
            work().then((answer) => {
              if (r.next() < 0.02) return
              back(() => {
                stop()
                resolve(answer)
              })
            }, reject)
          })
        })
      })
    const survey = async () => ({
      upstreams: this.#upstreams,
      uses: GROUPS.map((group) => [group, 'db'] as const),
      seen: GROUPS,
      learnedFor: 1
    })
    return {
      survey: () => call(survey),
      adopt: (state) => call(() => host.upstreams.assignments.adopt(state))
    }
  }

  async #open(machine: Machine, side: Side, groups: readonly string[]) {
    // A console may be slow.
    await machine.sleep(this.#r.next() < 0.05 ? this.#r.below(500) : this.#r.below(4))
    side.expire(ABANDONED_MS)
    const open = this.#bug === 'rows-held' ? [] : side.openOf(groups)
    return { open: open.length, oldest: Math.max(0, ...open.map(({ age }) => age)), wait: 0, xids: [] }
  }

  /** One gateway moves the groups. It may be killed meanwhile. */
  async #move(to: string): Promise<void> {
    const { world } = this
    const ordered = this.#order(to)
    if (!ordered) return
    let isSettled = false
    void ordered.moving.then(() => {
      isSettled = true
    })
    const until = world.time.now + 8_000
    while (!isSettled && ordered.host.machine.alive && world.time.now < until) await world.advance(20)
  }

  #order(to: string): { readonly host: Host; readonly moving: Promise<void> } | null {
    const awake = this.#living.filter(({ machine }) => !machine.paused)
    if (awake.length === 0) return null
    const host = this.#r.pick(awake)
    this.#mover = host
    const request = { groups: ['orders'], to, patience: 1_200, quietBelow: 0, dryRun: false, gone: [] }
    this.#last = to
    const moving = (async () => {
      try {
        for await (const _ of host.mover.move(request, () => false));
        this.moved++
      } catch (error) {
        if (!(error instanceof MoveRefused) && !(error instanceof Error)) throw error
        this.refused.push((error as Error).message)
      }
    })()
    return { host, moving }
  }

  #pause(machine: Machine, ms: number): void {
    machine.pause()
    this.world.time.after(ms, () => machine.resume())
  }

  async #fault(): Promise<void> {
    const r = this.#r
    const machines = this.#living
    const isMover = this.#mover?.machine.alive === true && r.next() < 0.5
    const host = isMover ? this.#mover! : r.pick(machines)
    const { machine } = host
    await machine.sleep(r.below(isMover ? 30 : 300))
    const kind = r.below(3)
    if (kind === 0 && machines.length > 2) machine.kill()
    if (kind === 1) this.#pause(machine, r.below(6_000))
    if (kind === 2) {
      host.isCut = true
      this.world.time.after(r.below(4_000), () => {
        host.isCut = false
      })
    }
  }

  /** A client that begins and commits transactions, and gives up a few. If its gateway dies, it goes to another one. */
  async #client(host: Host, group: string): Promise<void> {
    const { world } = this
    const r = this.#r
    const machine = world.machine(`10.0.8.${r.below(2 ** 31)}`)
    let client: Client | null = null
    while (!this.#isOver) {
      if (!client || client.isClosed) {
        client = new Client(world, machine, client ? r.pick(this.#living).machine.host : host.machine.host)
        const names = { version: '2.0.0', applicationId: 'shop', transactionServiceGroup: group, extraData: '' }
        await answerOf(client, machine, { type: 101, ...names })
      }
      const own = client
      const ask = (message: { type: number; [field: string]: unknown }) => answerOf(own, machine, message)
      const begun = await ask({ type: 1, timeout: 60_000, transactionName: 'tx' })
      if (begun?.resultCode === 0) this.failedBegins++
      await machine.sleep(1 + r.below(40))
      if (begun?.resultCode === 1 && r.next() > 0.02) await ask({ type: 7, xid: begun.xid, extraData: '' })
    }
    client?.stream.destroy()
  }
}

/** Null if the connection ends before the answer. */
function answerOf(client: Client, machine: Machine, message: { type: number; [field: string]: unknown }) {
  return new Promise<Awaited<ReturnType<Client['request']>> | null>((resolve) => {
    if (client.isClosed) return void machine.sleep(20).then(() => resolve(null))
    client.stream.on('close', () => resolve(null))
    void client.request(message).then(resolve)
  })
}
