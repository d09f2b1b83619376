// Tracks how long members have given no sign of life. A node that only this one cannot reach differs from a dead node
// in that it still moves its counter in the store.
import { isTransient } from '../metadata/transient.ts'
import type { NodeParts } from '../neighbors/node-parts.ts'

export class Silence {
  readonly #sources: NodeParts
  /** When each silent member was heard last, on this node's clock. */
  readonly #since = new Map<string, number>()

  constructor(sources: NodeParts) {
    this.#sources = sources
  }

  /** To be called several times a second. `isWatched`: also watch the counters of nodes with lasting names. */
  look(now: number, isWatched: boolean): void {
    const { name: me, cluster, peers, heartbeats } = this.#sources
    const { members } = cluster.log.state
    const isMember = members.get(me)?.role === 'member'
    for (const [name, { role }] of members) {
      const isHeard = name === me || peers.get(name)?.alive === true
      if (isHeard) heartbeats.heard(name)
      if (isHeard || heartbeats.state(name) === 'moving') {
        this.#since.delete(name)
        continue
      }
      this.#since.getOrInsert(name, now)
      // A transient node has to be removed, also after it was replaced.
      const matters = isTransient(name) || (isWatched && role === 'member')
      if (!isMember || !matters) continue
      // This is done even if the node's port refuses connections, which a firewall may cause. Then the other node does
      // not hear this one either, and watches our counter.
      heartbeats.beat()
      heartbeats.watch(name)
    }
    for (const name of this.#since.keys()) if (!members.has(name)) this.#since.delete(name)
  }

  /** For how long each silent member was not heard (ms). */
  all(now: number): Map<string, number> {
    return new Map([...this.#since].map(([name, since]) => [name, now - since]))
  }

  /** For how long members certainly give no sign of life, neither over a link nor in the store (ms). */
  get proven(): Map<string, number> {
    return new Map([...this.#since.keys()].map((name) => [name, this.#sources.heartbeats.stillFor(name)]))
  }
}
