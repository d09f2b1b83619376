// Operators drain, remove and promote nodes at any time and through any node, while nodes are killed, paused and cut off. In the end all running nodes
// must agree on the membership and share the work.
import test from 'ava'
import type { ClusterNode } from '../../tc-core/node/cluster-node.ts'
import { runs } from '../support/runs.ts'
import { type Random, random } from '../tc-core/core/random.ts'
import type { Slot } from './cluster.ts'
import { KV_HOST } from './kv.ts'
import { Steady } from './steady.ts'

const FRAGMENTS = 3
const STEPS = 14
const ACTIONS = ['drain', 'leave', 'promote'] as const

type Node = Slot<ClusterNode>

class Scenario {
  readonly steady: Steady
  readonly lines: string[] = []
  readonly #random: Random
  readonly #ends = new Set<() => void>()

  constructor(seed: number) {
    this.steady = new Steady(seed, FRAGMENTS)
    this.#random = random(seed * 16 + 15)
  }

  tell(text: string): void {
    this.lines.push(`${this.steady.time.now.toFixed(0).padStart(7)} ${text}`)
  }

  /** A membership request or a fault. Faults end by themselves or in `recover`. */
  step(): void {
    const { cluster } = this.steady
    const [slot, other] = [this.#random.pick(cluster.nodes), this.#random.pick(cluster.nodes)]
    const kind = this.#random.next()
    if (kind < 0.6) return this.ask(slot, this.#random.pick(ACTIONS), other.name)
    if (kind < 0.75) return this.#kill(slot)
    if (kind < 0.88) return this.#pause(slot)
    this.#cut(slot.host, slot === other ? KV_HOST : other.host)
  }

  ask(slot: Node, action: (typeof ACTIONS)[number], name: string): void {
    slot.machine.enter(() => {
      this.tell(`${slot.name} gets the request: ${action} ${name}`)
      slot.process!.membership[action](name).then(
        (answer) => this.tell(`${slot.name} answers to ${action} ${name}: ${JSON.stringify(answer)}`),
        (error: Error) => this.tell(`${slot.name} fails to ${action} ${name}: ${error.constructor.name}`)
      )
    })
  }

  #kill(slot: Node): void {
    this.tell(`${slot.name} is killed`)
    slot.kill(this.#random.next() < 0.3)
    this.#later(() => {
      if (!slot.machine.alive) this.tell(`${slot.name} starts`)
      slot.start()
    })
  }

  #pause(slot: Node): void {
    const { machine } = slot
    if (machine.paused || !machine.alive) return
    this.tell(`${slot.name} is paused`)
    machine.pause()
    this.#later(() => {
      this.tell(`${slot.name} resumes`)
      machine.resume()
    })
  }

  #cut(a: string, b: string): void {
    const { network } = this.steady.cluster
    this.tell(`${a} and ${b} are cut off from each other`)
    network.cut(a, b)
    network.cut(b, a)
    this.#later(() => {
      this.tell(`${a} and ${b} are connected again`)
      network.heal(a, b)
      network.heal(b, a)
    })
  }

  #later(end: () => void): void {
    const once = () => {
      if (this.#ends.delete(once)) end()
    }
    this.#ends.add(once)
    this.steady.time.after(20 + this.#random.below(this.#random.next() < 0.7 ? 900 : 4_000), once)
  }

  /** Ends all faults, restarts removed nodes and makes every node a member. */
  async recover(): Promise<void> {
    const { steady } = this
    for (const end of [...this.#ends]) end()
    await steady.advance(3_000)
    for (const slot of steady.cluster.nodes) {
      if (!/no longer takes part in the cluster$/.test(slot.process?.health.trouble ?? '')) continue
      this.tell(`${slot.name} was removed and restarts`)
      slot.kill(false)
      slot.start()
    }
    await steady.advance(1_000)
    for (const { name } of steady.cluster.nodes) this.ask(steady.cluster.nodes[0]!, 'promote', name)
  }

  /** Deviations from the expected state, in which all nodes are members. */
  get wrong(): string[] {
    const { cluster, leaders } = this.steady
    const wrong: string[] = []
    for (const { name, process } of cluster.nodes) {
      const { trouble, members, fragments } = process!.health
      if (trouble !== null) wrong.push(`${name} says: ${trouble}`)
      const others = members.filter(({ role, up }) => role === 'member' && up)
      if (others.length !== cluster.nodes.length) wrong.push(`${name} knows ${JSON.stringify(members)}`)
      if (fragments.length !== FRAGMENTS) wrong.push(`${name} holds ${fragments.length} fragments`)
    }
    if (new Set(leaders).size !== cluster.nodes.length || leaders.includes(undefined)) wrong.push(`led by ${leaders}`)
    return wrong
  }

  async run(): Promise<string[]> {
    await this.steady.settled()
    for (let step = 0; step < STEPS; step++) {
      this.step()
      await this.steady.advance(20 + this.#random.below(this.#random.next() < 0.5 ? 200 : 1_200))
    }
    await this.recover()
    await this.steady.until(() => this.wrong.length === 0).catch(() => {})
    return this.wrong
  }
}

const first = Number(process.env.SEED ?? 1)
const count = Number(process.env.RUNS ?? runs(5, 60))

test('after membership requests at any time and through any node, all nodes agree and share the work', async (t) => {
  for (let seed = first; seed < first + count; seed++) {
    const scenario = new Scenario(seed)
    const wrong = await scenario.run()
    t.deepEqual(wrong, [], `seed ${seed}\n${scenario.lines.join('\n')}`)
  }
})
