// Several processes without a cluster on one store, on virtual time: started, killed and frozen at any moment, with outages of the store. In every
// case one of the living processes soon leads all fragments, keeps the lead, and has everything that any of them acknowledged.
import { GlobalStatus } from '../../../../tc-core/wire/messages/codes.ts'
import { Kv, NORMAL } from '../../../sim/kv.ts'
import { Machine } from '../../../sim/machine.ts'
import { Network } from '../../../sim/network.ts'
import { Time } from '../../../sim/time.ts'
import { NodeHarness } from '../../../support/coordinator.ts'
import { runs } from '../../../support/runs.ts'
import { slowTest } from '../../../support/slow-test.ts'
import { random } from '../../core/random.ts'

/** The first seeds, and those that failed once. */
const SEEDS = [...Array.from({ length: runs(10, 60) }, (_, i) => i + 1), 1142]
const MAX_ALIVE = 4
/** A deposed process needs 5 s to find out that the other one is gone, or 10 s if it was wrong about it before. */
const SETTLED_MS = 15_000
const QUIET_MS = 60_000

interface Process extends NodeHarness {
  readonly machine: Machine
}

class Rivals {
  readonly time = new Time()
  readonly #random
  readonly #network
  readonly #kv
  readonly #fragments
  readonly #all: Process[] = []
  readonly #begun = new Map<string, number>()
  /** When the last failure is over (ms). */
  #lastFault = 0

  constructor(seed: number) {
    this.#random = random(seed)
    this.#network = new Network(this.time, this.#random)
    this.#kv = new Kv(this.#network, this.#random, this.#random.next() < 0.5, () => {})
    this.#fragments = 1 + this.#random.below(4)
  }

  #start(): void {
    const name = `p${this.#all.length}`
    const machine = new Machine(name, `10.0.1.${this.#all.length + 1}`, this.#network, this.#random)
    const process = new NodeHarness({
      ...{ name, fragments: this.#fragments, runtime: machine, storage: this.#kv.storage(machine) },
      snapshots: { records: 20, bytes: 1e6, ms: 3_000 }
    })
    this.#all.push(Object.assign(process, { machine }))
    void process.node.start()
  }

  get #living(): Process[] {
    return this.#all.filter(({ machine }) => machine.alive)
  }

  #fail(): void {
    const { time } = this
    const { next, below, pick } = this.#random
    const living = this.#living
    const one = pick(living)
    const chance = next()
    if (living.length > 1 && (chance < 0.4 || living.length > MAX_ALIVE)) one.machine.kill()
    else if (chance < 0.7) this.#start()
    else if (chance < 0.9 && !one.machine.paused) {
      one.machine.pause()
      this.#after(below(20_000), () => one.machine.resume())
    } else {
      this.#kv.conditions = { ...NORMAL, silent: true }
      this.#after(below(10_000), () => {
        this.#kv.conditions = NORMAL
      })
    }
    this.#lastFault = Math.max(this.#lastFault, time.now)
  }

  #after(ms: number, then: () => void): void {
    this.#lastFault = Math.max(this.#lastFault, this.time.now + ms)
    this.time.after(ms, then)
  }

  /** Asks any of them to begin a transaction, and records the acknowledged ones. */
  async #begin(): Promise<void> {
    const fragment = this.#random.below(this.#fragments)
    const message = { type: 1, timeout: 3_600_000, transactionName: 'tx' }
    const answer = await this.#random.pick(this.#living).request(message, { fragment })
    if (typeof answer !== 'string' && answer.resultCode === 1) this.#begun.set(answer.xid, fragment)
  }

  async run(isBusy: boolean): Promise<void> {
    const { time } = this
    const { next, below } = this.#random
    this.#start()
    for (let n = 2 + below(10), at = 0; n > 0; n--) {
      at += next() < 0.4 ? below(300) : below(15_000)
      this.#after(at, () => this.#fail())
    }
    for (let at = 0; isBusy && at < this.#lastFault; at += below(500)) time.at(at, () => void this.#begin())
    await time.run(() => time.now >= this.#lastFault)
  }

  /** The process that serves, and the terms in which it leads. */
  get leader(): string {
    const serving = this.#living.filter(({ node }) => node.health.ok)
    return serving.map(({ machine, node }) => [machine.name, ...node.health.fragments.map((f) => f.term)]).join()
  }

  /** Transactions that were acknowledged and are missing. */
  async missing(): Promise<string[]> {
    const leader = this.#living.find(({ node }) => node.health.ok)!
    const missing: string[] = []
    const looked = [...this.#begun].map(async ([xid, fragment]) => {
      const answer = await leader.request({ type: 15, xid, extraData: '' }, { fragment })
      if (typeof answer === 'string' || answer.globalStatus !== GlobalStatus.Begin) missing.push(xid)
    })
    let isDone = false
    void Promise.all(looked).then(() => (isDone = true))
    await this.time.run(() => isDone)
    return missing
  }
}

slowTest(
  'whatever happens to several processes on one store, one of them leads all fragments and has everything acknowledged',
  async (t) => {
    for (const seed of SEEDS) {
      const rivals = new Rivals(seed)
      const { time } = rivals
      await rivals.run(seed % 2 === 0)
      const settled = time.now + SETTLED_MS
      await time.run(() => time.now >= settled)
      const { leader } = rivals
      t.is(leader.match(/p/g)?.length, 1, `seed ${seed}: ${leader}`)
      const leaders = new Set([leader])
      const until = time.now + QUIET_MS
      // While the store fails for a moment, no process serves.
      await time.run(() => leaders.add(rivals.leader || leader) && time.now >= until)
      t.is(leaders.size, 1, `seed ${seed}: ${[...leaders]}`)
      t.deepEqual(await rivals.missing(), [], `seed ${seed}`)
    }
  }
)
