// An operator who drains, removes and promotes a node, and changes the number of replicas, at any time and through any node. After the last fault he makes
// the node a member again.
import type { ClusterNode } from '../../tc-core/node/cluster-node.ts'
import type { Random } from '../tc-core/core/random.ts'
import type { Cluster, Slot } from './cluster.ts'

const ACTIONS = ['drain', 'leave', 'promote'] as const
type Action = (typeof ACTIONS)[number]
/** Of each fragment, in the end. */
const REPLICAS = 3
const AGAIN_MS = 300
/** Maximum time until a request has taken effect (ms). */
const LATE_MS = 3_000

/** Whether a node reports that it was removed. */
export function isRemoved(text: string): boolean {
  return text.endsWith('no longer takes part in the cluster')
}

export class Operator {
  readonly #cluster: Cluster
  readonly #trace: (text: string) => void
  /** The node that is drained and removed. It is always the same, because no more than one node may be missing. */
  readonly #name: string
  #busy = false

  constructor(cluster: Cluster, trace: (text: string) => void) {
    this.#cluster = cluster
    this.#trace = trace
    this.#name = cluster.nodes.at(-1)!.name
  }

  act(random: Random): string {
    this.#busy = true
    if (random.next() < 0.4) {
      const replicas = 1 + random.below(REPLICAS)
      const { name } = this.#set(random.pick(this.#cluster.nodes), replicas)
      return `${name} gets the request: replicas=${replicas}`
    }
    const action = random.pick(ACTIONS)
    const asked = random.pick(this.#cluster.nodes)
    this.#ask(asked, action)
    return `${asked.name} gets the request: ${action} ${this.#name}`
  }

  #ask(asked: Slot<ClusterNode>, action: Action): void {
    this.#request(asked, `${action} ${this.#name}`, ({ membership }) => membership[action](this.#name))
  }

  #set(asked: Slot<ClusterNode>, replicas: number): Slot<ClusterNode> {
    this.#request(asked, `replicas=${replicas}`, (node) => node.changeSettings({ replicas }))
    return asked
  }

  #request({ name, process, machine }: Slot<ClusterNode>, what: string, send: (node: ClusterNode) => Promise<object>) {
    const told = (answer: string) => this.#trace(`${name} on ${what}: ${answer}`)
    machine.enter(() => {
      if (!process) return
      send(process).then(
        (answer) => told(JSON.stringify(answer)),
        (error: Error) => told(error.message)
      )
    })
  }

  /**
   * Restarts removed processes and promotes the node until all nodes agree that all are members. Continues for a while, because earlier requests may
   * take effect late.
   */
  repair(since = this.#cluster.network.time.now): void {
    const { time } = this.#cluster.network
    if (!this.#busy) return
    if (this.#isRight) {
      if (time.now < since + LATE_MS) time.after(AGAIN_MS, () => this.repair(since))
      return
    }
    for (const slot of this.#cluster.nodes) {
      if (!isRemoved(slot.process?.health.trouble ?? '')) continue
      slot.kill(false)
      slot.start()
    }
    this.#ask(this.#cluster.nodes[0]!, 'promote')
    this.#set(this.#cluster.nodes[0]!, REPLICAS)
    time.after(AGAIN_MS, () => this.repair(since))
  }

  get #isRight(): boolean {
    const { nodes } = this.#cluster
    return nodes.every(({ process }) => {
      const { trouble, members } = process!.health
      if (process!.status.settings.replicas !== REPLICAS) return false
      return trouble === null && members.filter(({ role }) => role === 'member').length === nodes.length
    })
  }
}
